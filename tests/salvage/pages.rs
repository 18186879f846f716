//! Damage of chosen pages in a store whose log lacks the first writes, so that only both together have all keys.

use crate::{BLOCK, Original, copy, newest};
use quorate_data::{bolt, salvage};
use std::os::unix::fs::FileExt as _;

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
    damage: impl Fn(&mut [u8]),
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

#[tokio::test]
#[ignore = "needs etcd"]
async fn outdated_page_in_a_valid_tree_is_noticed() {
    let original = Original::write(true).await;
    let store = std::fs::read(newest(&original.folder.path().join("new"), "store")).unwrap();
    let number = |at: usize| u64::from_le_bytes(*store[at..].first_chunk().unwrap()) as usize;
    let meta = [0, BLOCK].into_iter().max_by_key(|meta| number(meta + 64)).unwrap();
    let buckets = number(meta + 32) * BLOCK;
    let root_of = |name: &[u8]| {
        let at = store[buckets..].windows(name.len()).position(|text| text == name).unwrap();
        number(buckets + at + name.len()) * BLOCK
    };

    // The root of the keys was a leaf of compacted revisions.
    let leaf = &store[leaves(&original, "key")[0]..][..BLOCK];
    let share = share_after(&original, root_of(b"key"), |page| page[8..].copy_from_slice(&leaf[8..])).await;
    assert!(share.unwrap() > Some(0.85));

    // The list of leases had one entry.
    assert_ne!(root_of(b"lease"), 0, "the leases have no page of their own");
    assert_eq!(share_after(&original, root_of(b"lease"), |page| page[10] = 1).await, Ok(Some(1.0)));
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn refused_writes_are_not_taken_for_lost_ones() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let running = crate::start(&data, 1000).await.unwrap();
    let etcdctl = |words: &str| {
        let mut command = crate::program("etcdctl");
        command
            .arg(format!("--endpoints={}", crate::url(12379)))
            .args(words.split(' '))
            .output()
            .unwrap()
            .status
            .success()
    };
    let setup = [
        "user add root:r",
        "user grant-role root root",
        "user add app:a",
        "role add app",
        "user grant-role app app",
    ];
    assert!(setup.into_iter().all(etcdctl));
    assert!(etcdctl("role grant-permission app readwrite /app/ --prefix") && etcdctl("auth enable"));
    for nth in 0..3 {
        assert!(etcdctl(&format!("--user=app:a put /app/{nth} {}", "x".repeat(500))));
        assert!(!etcdctl("--user=app:a put /other refused"));
    }
    assert!(etcdctl("--user=root:r defrag"), "this commits the store");
    drop(running);

    let member = data.join("member");
    assert!(salvage::is_sound(&member, &member.join("wal")));

    let store = std::fs::File::options().read(true).write(true).open(newest(&data, "store")).unwrap();
    let drop_entries = |entry: &bolt::BucketEntry<'_>| {
        store.write_all_at(&[1], entry.offset / BLOCK as u64 * BLOCK as u64 + 10)
    };
    bolt::for_each_entry(&store, "key", drop_entries).unwrap();
    assert!(!salvage::is_sound(&member, &member.join("wal")));
}
