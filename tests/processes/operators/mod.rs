//! What operators are told by commands, logs and exported traces is true, and is only text.

mod advice;
mod backup;
mod bench;
mod books;
mod certificates;
mod collector;
mod dated_shop;
mod debt_quarter;
mod durability;
mod gaps;
mod https;
mod import;
mod import_files;
mod interrupted;
mod modes;
mod nginx;
mod proxy;
mod recover;
mod renewal;
mod scale;
mod status;
mod strace;
mod tax_month;
mod tax_quarters;
mod text;
mod tokens;
mod torn_logs;
mod urls;
mod webhooks;

use kassa_contract::level::Level;
use kassa_fabric::identity::Identity;
use kassa_protocols::ids::PodId;
use kassa_testkit::Plan;

/// Nothing here depends on their number, and few move quickly.
const FEW_SHARDS: &str = "--set=cluster.shards=4";

/// Makes a new cluster start at `level`. A cluster forms at the lowest level in the ids of its disks.
pub fn form_at(plan: &Plan, level: Level) {
    let disk = level.tag(1 << 100);
    let identity =
        Identity { pod: PodId(0), disk, fixed: Default::default(), formed: None, level: Level::FIRST };
    std::fs::create_dir_all(plan.data(0)).unwrap();
    identity.persist(&plan.data(0)).unwrap();
}
