//! Opens the pod's log and the tables of its modules, and maps each shard to its store.

use bytes::Bytes;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::tables::{Change, Disk, Scanned, overlay};
pub use kassa_storage::lacks_room;
use kassa_storage::{Inspected, InspectedLog, Log, OpenError, Options, PrivateCopy, Room, Store};
use kassa_terminal::exit::fail_stop;
use parking_lot::RwLock;
use rustix::process::{Resource, getrlimit};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The cluster group has no store of its own, and is kept in the payment store under this shard number. No payment shard has so
/// high a number, and the store itself uses `u16::MAX`.
const CLUSTER_SHARD_NO: u16 = u16::MAX - 1;
/// The most shards that a module may have. This keeps all shard numbers below `CLUSTER_SHARD_NO`.
pub const SHARDS_MAX: u16 = 1024;

/// All that a pod stores.
pub struct Stores {
    pub log: Log,
    /// The records that the log held when it was opened, each with its position.
    pub records: Vec<(u64, Bytes)>,
    pub tables: Arc<Tables>,
}

/// One store for each module. The cluster group lives in the payment store.
pub struct Tables {
    order: Store,
    stock: Store,
    payment: Store,
    /// Changes that are being written, in order of shard and key. Reads see them already.
    pub(super) pending: RwLock<kassa_node::Tables>,
}

/// The name of the log's directory.
pub const JOURNAL: &str = "journal";
/// All stores of a pod, by the name of their directories.
pub const NAMES: [&str; 4] = [JOURNAL, "order", "stock", "payment"];

/// The directories of a pod's stores.
#[must_use]
pub fn directories(pod_directory: &Path) -> Vec<PathBuf> {
    NAMES.iter().map(|name| pod_directory.join(name)).collect()
}

/// Divides the process's limit on open files, so that client connections never use up the files that the stores need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenFiles {
    pub each_store: usize,
    pub connections: usize,
}

impl OpenFiles {
    /// The file descriptors that are set aside for everything else: journal files, links between pods, the operators' port, and
    /// client connections that are being turned away.
    const OTHERS: usize = 256;

    /// Reads the process's current limit on open files, and divides it between stores and connections.
    #[must_use]
    pub fn now() -> Self {
        Self::of(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
    }

    fn of(limit: u64) -> Self {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let each_store = (limit / 16).clamp(16, 700);
        let connections = limit.saturating_sub(NAMES.len() * each_store + Self::OTHERS).max(16);
        Self { each_store, connections }
    }
}

/// The stores of a pod, locked and checked for damage. Nothing in them has been changed yet.
pub struct InspectedStores {
    pub log: InspectedLog,
    /// The order, stock and payment stores.
    modules: [Inspected; 3],
}

impl Stores {
    /// Opens the stores in parallel. If the pod's cluster has `formed`, the stores must exist already.
    ///
    /// # Errors
    /// If a store is damaged, missing or in use.
    pub fn open(
        pod_directory: &Path,
        pod: PodId,
        formed: bool,
        stall_max: Duration,
    ) -> Result<Self, OpenError> {
        Self::inspect(pod_directory, pod, formed, stall_max)?.open()
    }

    /// Locks and checks the stores without changing them. This is the first half of [`Self::open`].
    ///
    /// # Errors
    /// If a store is damaged, missing or in use.
    pub fn inspect(
        pod_directory: &Path,
        pod: PodId,
        formed: bool,
        stall_max: Duration,
    ) -> Result<InspectedStores, OpenError> {
        let options = || Options { pod: pod.0, must_exist: formed, stall_max, ..Options::default() };
        InspectedStores::of(NAMES.map(|name| pod_directory.join(name)), options)
    }

    /// Copies a pod's stores to the first directory in `places` that can hold them, and opens the copies.
    ///
    /// Dropping a returned [`PrivateCopy`] deletes its files, so keep those values until the stores are closed. In each store,
    /// about `checked_bytes` of table files are first compared with their checksums.
    ///
    /// # Errors
    /// If a store is damaged, missing or in use, or if no place can hold the copies.
    pub fn open_copies(
        pod_directory: &Path,
        places: &[PathBuf],
        checked_bytes: u64,
        stall_max: Duration,
    ) -> Result<(Self, [PrivateCopy; 4]), OpenError> {
        let [journal, order, stock, payment] = NAMES.map(|name| pod_directory.join(name));
        let copy = |dir: PathBuf| PrivateCopy::of_store(&dir, checked_bytes, places);
        let copies = [PrivateCopy::of_log(&journal, places)?, copy(order)?, copy(stock)?, copy(payment)?];
        let options = || options_of_copy(stall_max);
        let stores =
            InspectedStores::of(copies.each_ref().map(|copy| copy.path().to_owned()), options)?.open()?;
        Ok((stores, copies))
    }
}

impl InspectedStores {
    /// Checks all stores before any is opened, so that a refused start changes none of them.
    fn of(
        [journal, order, stock, payment]: [PathBuf; 4],
        given: impl Fn() -> Options + Sync,
    ) -> Result<Self, OpenError> {
        let log = Log::inspect(&journal, for_this_process(given()))?;
        Ok(Self { log, modules: Tables::inspect([order, stock, payment], given)? })
    }

    /// # Errors
    /// If a store cannot be opened or written.
    pub fn open(self) -> Result<Stores, OpenError> {
        let tables = Tables::open(self.modules)?;
        let (log, records) = self.log.open()?;
        Ok(Stores { log, records, tables: Arc::new(tables) })
    }
}

/// Sets a store's share of the open files, and makes a fault of the store stop the process.
fn for_this_process(options: Options) -> Options {
    Options {
        open_files_max: OpenFiles::now().each_store,
        on_fault: Arc::new(|fault| fail_stop(&fault.to_string())),
        ..options
    }
}

fn options_of_copy(stall_max: Duration) -> Options {
    Options { must_exist: true, stall_max, compacts: false, ..Options::default() }
}

impl Tables {
    /// Like [`Stores::open_copies`], but without the log. Verifies the checksums of all table files.
    ///
    /// # Errors
    /// If a store is damaged, missing or in use, or if no place can hold the copies.
    pub fn open_copies(
        pod_directory: &Path,
        places: &[PathBuf],
        stall_max: Duration,
    ) -> Result<(Self, [PrivateCopy; 3]), OpenError> {
        let [_, order, stock, payment] = NAMES;
        let copy = |name| PrivateCopy::of_store(&pod_directory.join(name), u64::MAX, places);
        let copies = [copy(order)?, copy(stock)?, copy(payment)?];
        let dirs = copies.each_ref().map(|copy| copy.path().to_owned());
        Ok((Self::open(Self::inspect(dirs, || options_of_copy(stall_max))?)?, copies))
    }

    fn inspect(
        [order, stock, payment]: [PathBuf; 3],
        given: impl Fn() -> Options,
    ) -> Result<[Inspected; 3], OpenError> {
        let room = Arc::<Room>::default();
        let options = || Options { room: room.clone(), ..for_this_process(given()) };
        let modules = [(order, options()), (stock, options().small()), (payment, options())];
        let [order, stock, payment] = in_parallel(modules, |(dir, options)| Store::inspect(&dir, options));
        Ok([order?, stock?, payment?])
    }

    fn open(modules: [Inspected; 3]) -> Result<Self, OpenError> {
        let [order, stock, payment] = in_parallel(modules, Inspected::open);
        Ok(Self { order: order?, stock: stock?, payment: payment?, pending: RwLock::default() })
    }

    /// The store that holds the tables of `module`.
    #[must_use]
    pub const fn of(&self, module: Module) -> &Store {
        match module {
            Module::Order => &self.order,
            Module::Stock => &self.stock,
            Module::Payment | Module::Cluster => &self.payment,
        }
    }

    /// The unwritten changes that a scan must merge with the stored records.
    fn pending_under(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>) -> Vec<Change> {
        changes_from(&self.pending.read(), shard, prefix)
            .take_while(|(key, _)| key.starts_with(prefix))
            .filter(|(key, _)| Some(&key[..]) > after)
            .cloned()
            .collect()
    }
}

/// The changes of `shard` from the key `from` on.
fn changes_from<'a>(
    pending: &'a kassa_node::Tables,
    shard: Shard,
    from: &[u8],
) -> impl Iterator<Item = &'a Change> {
    let of_store = pending.iter().filter(move |(store, _)| *store == kassa_node::store_of(shard.module));
    of_store.flat_map(move |(_, changes)| {
        let start = changes.partition_point(|(of, (key, _))| (*of, &key[..]) < (shard, from));
        changes[start..].iter().take_while(move |(of, _)| *of == shard).map(|(_, change)| change)
    })
}

/// The number of the shard, or of the staged copy, within its store.
#[must_use]
pub fn number(shard: Shard) -> u16 {
    match shard.module {
        _ if shard.is_staged() => kassa_storage::staged(number(shard.unstaged())),
        Module::Order | Module::Stock | Module::Payment => shard.no.0,
        Module::Cluster => CLUSTER_SHARD_NO,
    }
}

impl Disk for Tables {
    /// A read that fails stops the pod: it must not go on from guessed state.
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes> {
        if let Some((_, value)) =
            changes_from(&self.pending.read(), shard, key).next().filter(|(next, _)| next == key)
        {
            return value.clone();
        }
        let stored = self.of(shard.module).get(number(shard), key);
        stored.unwrap_or_else(|error| fail_stop(&format!("{shard}: {error}")))
    }

    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        let changes = self.pending_under(shard, prefix, after);
        let deleted = changes.iter().filter(|(_, value)| value.is_none()).count();
        let stored = self.of(shard.module).scan(number(shard), prefix, after, limit.saturating_add(deleted));
        let stored = stored.unwrap_or_else(|error| fail_stop(&format!("{shard}: {error}")));
        let mut found = overlay(stored, changes.into_iter());
        found.truncate(limit);
        found
    }

    fn scan_page(
        &self,
        shard: Shard,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
        bytes_max: usize,
    ) -> Scanned {
        let mut changes = self.pending_under(shard, prefix, Some(after));
        let stored = self.of(shard.module).scan_page(number(shard), prefix, after, limit, bytes_max);
        let (stored, has_more) = stored.unwrap_or_else(|error| fail_stop(&format!("{shard}: {error}")));
        let upto = stored.last().filter(|_| has_more).map(|(key, _)| key.clone());
        changes.retain(|(key, _)| upto.as_ref().is_none_or(|upto| key <= upto));
        (overlay(stored, changes.into_iter()), upto)
    }

    fn spare_bytes(&self, shard: Shard) -> u64 {
        self.of(shard.module).spare_bytes()
    }

    fn is_merging(&self, shard: Shard) -> bool {
        self.of(shard.module).is_merging()
    }
}

/// Runs `work` on each value, on one thread per value.
fn in_parallel<T: Send, R: Send, const N: usize>(
    each: [T; N],
    work: impl Fn(T) -> R + Copy + Send,
) -> [R; N] {
    std::thread::scope(|scope| {
        let threads = each.map(|one| scope.spawn(move || work(one)));
        threads.map(|thread| thread.join().expect("a panic has ended the process"))
    })
}
