//! Damage of chosen pages in a store whose log lacks the first writes, so that only both together have all keys.

use crate::{BLOCK, Original, copy, newest};
use quorate_agent::system::bolt;

/// The offsets of the pages with the entries of a bucket, in their order.
fn leaves(original: &Original, bucket: &str) -> Vec<usize> {
    let store = std::fs::File::open(newest(&original.folder.path().join("new"), "store")).unwrap();
    let mut offsets = Vec::new();
    let read = bolt::for_each_entry(&store, bucket, |entry| {
        offsets.push(entry.offset as usize / BLOCK * BLOCK);
        Ok(())
    });
    read.unwrap();
    offsets.dedup();
    offsets
}

/// The share of the keys that come back. The previous state of the store is destroyed, too.
async fn share_after(
    original: &Original,
    offset: usize,
    damage: fn(&mut [u8]),
) -> Result<Option<f64>, String> {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    copy(&original.folder.path().join("new"), &data);
    let path = newest(&data, "store");
    let mut bytes = std::fs::read(&path).unwrap();

    let transaction = |meta: &usize| u64::from_le_bytes(*bytes[meta + 64..].first_chunk().unwrap());
    let previous = [0, BLOCK].into_iter().min_by_key(transaction).unwrap();
    bytes[previous..][..BLOCK].fill(0);
    damage(&mut bytes[offset..][..BLOCK]);
    std::fs::write(path, bytes).unwrap();
    original.check(&data).await
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn log_fills_the_holes_of_the_store() {
    let original = Original::write(true).await;
    let keys = leaves(&original, "key");
    let zero = |page: &mut [u8]| page.fill(0);

    for offset in keys.iter().rev().take(5).chain(&leaves(&original, "lease")) {
        assert_eq!(share_after(&original, *offset, zero).await, Ok(Some(1.0)), "zeros at {offset}");
    }

    // as the last page was when it had one entry
    let outdate = |page: &mut [u8]| page[10] = 1;
    assert_eq!(share_after(&original, *keys.last().unwrap(), outdate).await, Ok(Some(1.0)));

    // these are compacted, or older than the log
    for offset in keys.iter().rev().skip(5).step_by(2) {
        assert!(share_after(&original, *offset, zero).await.unwrap() > Some(0.85), "zeros at {offset}");
    }
}
