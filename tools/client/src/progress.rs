//! Shows how far a command has read: as a bar on a terminal, else as a line every few seconds.

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use kassa_terminal::exit::say;
use std::time::{Duration, Instant};

const LINE_EVERY: Duration = Duration::from_secs(5);

/// Starts the display. Call the returned function with the amount done and the total.
pub fn show(doing: &'static str) -> impl FnMut(u64, u64) {
    let style = ProgressStyle::with_template("{msg} {bar:30} {percent} %, {elapsed}")
        .expect("the template is well-formed");
    let bar = ProgressBar::new(1).with_style(style).with_message(doing).with_finish(ProgressFinish::AndClear);
    bar.enable_steady_tick(Duration::from_millis(500));
    let mut said = Instant::now();
    move |done, all| {
        bar.set_length(all.max(1));
        bar.set_position(done);
        if bar.is_hidden() && said.elapsed() >= LINE_EVERY {
            said = Instant::now();
            say(&format!("{doing}: {} %", 100 * done / all.max(1)));
        }
    }
}
