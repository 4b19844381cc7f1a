//! Reads and writes *indexes*, the files that list a backup's data files.
//!
//! The manifest names the *root* indexes. In backup format 1, a root lists data files only. In format 2, a root may also
//! list indexes of single shards, which may list further indexes. So each shard's files form a tree, and a reader keeps
//! only the indexes above its current file in memory.

use super::files::{self, NewFiles};
use super::format::{File, History, Node, Part};
use super::{Error, Result, Sizes, Target};
use kassa_protocols::ids::Shard;
use std::collections::BTreeMap;

/// Reads an index of either format.
pub async fn read(target: &impl Target, index: &File) -> Result<Vec<Node>> {
    if index.is_compressed() {
        return files::read(target, index).await;
    }
    Ok(files::read::<Vec<Part>>(target, index).await?.into_iter().map(Node::of_data).collect())
}

/// Reads several indexes, and returns their nodes in order. A damaged index appears as one error in place of its nodes.
pub async fn read_all<'a>(
    target: &impl Target,
    indexes: impl IntoIterator<Item = &'a File>,
) -> Result<Vec<Result<Node>>> {
    let mut all = Vec::new();
    for index in indexes {
        match read(target, index).await {
            Ok(nodes) => all.extend(nodes.into_iter().map(Ok)),
            Err(error @ Error::Damaged(..)) => all.push(Err(error)),
            Err(error) => return Err(error),
        }
    }
    Ok(all)
}

/// Merges the index files in `history.sealed` into one if there are too many, so that the manifest, which names each of
/// them, stays small. Returns the replaced index files.
pub async fn fold(
    files: &NewFiles<'_, impl Target>,
    history: &mut History,
    sizes: Sizes,
) -> Result<Vec<File>> {
    if history.sealed.len() <= sizes.index_nodes() {
        return Ok(Vec::new());
    }
    let mut trees = BTreeMap::new();
    for root in &history.sealed {
        for node in read(files.target(), root).await?.into_iter().filter(|it| history.keeps(&it.part)) {
            let shard = node.part.shard;
            trees
                .entry(shard)
                .or_insert_with(|| Tree::new("ledgers", shard, sizes))
                .push(files, node)
                .await?;
        }
    }
    let root =
        files.write("ledgers", &trees.into_values().flat_map(|tree| tree.nodes).collect::<Vec<_>>()).await?;
    Ok(std::mem::replace(&mut history.sealed, vec![root]))
}

/// Builds the tree of one shard's files, which are added in order.
pub struct Tree {
    pub folder: String,
    /// The nodes that the root index will list. No node is higher than the one before it, and
    /// `nodes_max` nodes of the same height are replaced by one index that lists them.
    pub nodes: Vec<Node>,
    nodes_max: usize,
}

impl Tree {
    pub fn new(folder: &str, shard: Shard, sizes: Sizes) -> Self {
        let folder = format!("{folder}/{}-{}", shard.module, shard.no.0);
        Self { folder, nodes: Vec::new(), nodes_max: sizes.index_nodes() }
    }

    pub async fn push(&mut self, files: &NewFiles<'_, impl Target>, node: Node) -> Result<()> {
        // Nodes normally move into an index once `nodes_max` of the same height are at the end of the list. Lower nodes
        // that `node` follows could never reach that number, and would stay in the root for good. So move them into an
        // index now.
        let lower = self.nodes.iter().rev().take_while(|it| it.height < node.height).count();
        if lower > 0 {
            self.gather(files, lower, node.height).await?;
            self.gather_full(files).await?;
        }
        self.nodes.push(node);
        self.gather_full(files).await
    }

    async fn gather_full(&mut self, files: &NewFiles<'_, impl Target>) -> Result<()> {
        while let Some(first) = self.nodes.len().checked_sub(self.nodes_max)
            && self.nodes[first..].iter().all(|it| it.height == self.nodes[first].height)
        {
            self.gather(files, self.nodes_max, self.nodes[first].height + 1).await?;
        }
        Ok(())
    }

    /// Moves the last `count` nodes into a new index, whose node takes their place.
    async fn gather(&mut self, files: &NewFiles<'_, impl Target>, count: usize, height: u8) -> Result<()> {
        let nodes = self.nodes.split_off(self.nodes.len() - count);
        let Part { shard, last, .. } = nodes[count - 1].part;
        let data_files = nodes.iter().map(|it| it.data_files).sum();
        let data_bytes = nodes.iter().map(|it| it.data_bytes).sum();
        let file = files.write(&self.folder, &nodes).await?;
        self.nodes.push(Node { part: Part { shard, last, file }, height, data_files, data_bytes });
        Ok(())
    }
}

/// Visits the nodes of a history's indexes in order, without those that retention has dropped.
pub struct Walk<'a> {
    history: &'a History,
    /// The nodes to visit, with the next one last.
    stack: Vec<Node>,
}

impl<'a> Walk<'a> {
    pub fn new(history: &'a History, nodes: Vec<Node>) -> Self {
        let mut walk = Self { history, stack: Vec::new() };
        walk.descend(nodes);
        walk
    }

    pub const fn is_empty(&self) -> bool {
        self.stack.is_empty()
    }

    /// Returns the next node. If the node is an index, the caller reads the index and calls [`Self::descend`].
    pub fn pop(&mut self) -> Option<Node> {
        self.stack.pop()
    }

    pub fn descend(&mut self, nodes: Vec<Node>) {
        self.stack.extend(nodes.into_iter().rev().filter(|node| self.history.keeps(&node.part)));
    }

    /// Returns the next data file. After an error, the walk continues behind the index that could not be read.
    pub async fn next_data(&mut self, target: &impl Target) -> Result<Option<File>> {
        while let Some(node) = self.pop() {
            if !node.is_index() {
                return Ok(Some(node.part.file));
            }
            self.descend(read(target, &node.part.file).await?);
        }
        Ok(None)
    }
}
