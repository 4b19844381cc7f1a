//! Shows how many shards are converted: as a bar on a terminal, else as a line for each tenth.

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use kassa_terminal::exit::say;

pub struct Progress {
    bar: ProgressBar,
    shards: u64,
}

impl Progress {
    pub fn new(shards: u64) -> Self {
        let style = ProgressStyle::with_template("converting {bar:30} {pos} of {len} shards, {elapsed}");
        let bar = ProgressBar::new(shards).with_style(style.expect("the template is well-formed"));
        bar.tick();
        Self { bar: bar.with_finish(ProgressFinish::AndClear), shards }
    }

    pub fn advance(&mut self) {
        self.bar.inc(1);
        let (done, shards) = (self.bar.position(), self.shards);
        if self.bar.is_hidden() && done * 10 / shards > (done - 1) * 10 / shards {
            say(&format!("converted {done} of {shards} shards"));
        }
    }
}
