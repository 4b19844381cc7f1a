//! Builds a `BTreeMap` or a `BTreeSet` from an iterator, at a small cost in compile time.
//!
//! `collect` sorts the items first, and each call compiles a copy of the sorting algorithm and of the tree's bulk loader. With `collect`, these
//! copies are a sixth of the machine code of the shop and the node. Insertion is compiled only once for each type of tree.

pub trait CollectTree: Iterator + Sized {
    /// Gives the same tree as `collect`, by inserting the items one by one. The bound `FromIterator` only helps type inference.
    fn collect_tree<T: Default + Extend<Self::Item> + FromIterator<Self::Item>>(self) -> T {
        let mut tree = T::default();
        tree.extend(self);
        tree
    }
}

impl<I: Iterator> CollectTree for I {}
