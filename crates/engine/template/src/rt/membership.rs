//! `text in list` for long lists that many templates search, such as the hosts of a group.
//!
//! In: a list that is shared with the caller. Out: whether it has a text, found in an index of the list.
//!
//! **Invariant:** an index belongs to one content: a list cannot change in place while a weak reference to it exists.

use quorate_value::{Str, Value};
use std::cell::RefCell;
use std::collections::{HashSet, VecDeque};
use std::sync::{Arc, Weak};

/// Shorter lists are searched item by item.
const MIN_ITEMS: usize = 32;

/// The number of lists that a thread remembers.
const MAX_LISTS: usize = 32;

enum Index {
    /// The list was searched once, and may never be searched again.
    NotBuilt,
    Texts(HashSet<Str>),
    /// An item is not plain text.
    Impossible,
}

thread_local! {
    static INDEXES: RefCell<VecDeque<(Weak<Vec<Value>>, Index)>> = const { RefCell::new(VecDeque::new()) };
}

/// Whether a list has this text. `None` if the caller has to compare the items.
pub(crate) fn has_text(list: &Arc<Vec<Value>>, text: &Str) -> Option<bool> {
    if list.len() < MIN_ITEMS || text.is_date() {
        return None;
    }
    INDEXES.with_borrow_mut(|indexes| {
        indexes.retain(|(known, _)| known.strong_count() > 0);
        let Some((_, index)) = indexes.iter_mut().find(|(known, _)| known.as_ptr() == Arc::as_ptr(list))
        else {
            indexes.truncate(MAX_LISTS - 1);
            indexes.push_front((Arc::downgrade(list), Index::NotBuilt));
            return None;
        };
        if matches!(index, Index::NotBuilt) {
            let is_plain = |text: &&Str| !text.is_template() && !text.is_secret() && !text.is_date();
            let texts = list.iter().map(|item| item.as_text().filter(is_plain).cloned());
            *index = texts.collect::<Option<_>>().map_or(Index::Impossible, Index::Texts);
        }
        match index {
            Index::Texts(texts) => Some(texts.contains(text)),
            Index::NotBuilt | Index::Impossible => None,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_is_not_used_for_a_changed_list() {
        let mut list: Arc<Vec<Value>> = Arc::new((0..100).map(|n| Value::from(format!("h{n}"))).collect());
        let (old, new) = (Str::new("h7"), Str::new("new"));
        assert_eq!(has_text(&list, &old), None);
        assert_eq!((has_text(&list, &old), has_text(&list, &new)), (Some(true), Some(false)));
        Arc::make_mut(&mut list)[7] = Value::from("new");
        assert_eq!(has_text(&list, &old), None);
        assert_eq!((has_text(&list, &old), has_text(&list, &new)), (Some(false), Some(true)));
        Arc::make_mut(&mut list)[7] = Value::Str(Str::new("{{ x }}").trusted());
        assert_eq!((has_text(&list, &old), has_text(&list, &old)), (None, None));
    }
}
