//! Formats the output of `--print-config`: a template, or the settings in effect. Both have the format of a configuration file.

use super::{Config, Setting, Settings, toml_value, wrong};
use clap::{Arg, CommandFactory};
use std::fmt::Write as _;

/// Every key with its default and meaning, as a file to start from.
#[must_use]
pub fn print() -> String {
    let header = "# Every key of a pod's configuration, with its default. Any can also be set in the\n\
                  # environment (KASSA_CLUSTER_SHARDS) or by a flag (--set cluster.shards=24).\n";
    by_section(header, |key, path, name| {
        let help = key.get_help().expect("each key has a description");
        // Parse the invalid value "? ?" on purpose, because the parser's error describes the valid values.
        let allowed = wrong(&Setting::new("", path, "? ?")).unwrap_or_default().replace("is not ", "");
        let line = default(key).map_or_else(|| unset(key, name), |text| assignment(name, &text));
        format!("# {help}\n# {allowed}\n{line}")
    })
}

/// Formats every key with its value and the value's source. `config` supplies the values that are derived from other keys, and
/// is `None` if required keys are missing.
#[must_use]
pub fn print_in_effect(settings: &Settings, config: Option<&Config>) -> String {
    by_section("# The settings in effect, and where each is from.\n", |key, path, name| {
        let setting = settings.get(path);
        let given = setting.map(|setting| setting.text().to_owned());
        let text = match (DERIVED.iter().find(|(derived, _)| *derived == path), config) {
            (Some((_, value)), Some(config)) => Some(value(config).to_string()),
            (Some(_), None) => given,
            (None, _) => given.or_else(|| default(key)),
        };
        let Some(text) = text else { return unset(key, name) };
        let place = setting.map_or("default", |setting| setting.place());
        format!("{}   # {}", assignment(name, &text), place.replace(char::is_control, "?"))
    })
}

type Derive = fn(&Config) -> usize;

/// Keys whose value may depend on other keys, or on the host.
const DERIVED: [(&str, Derive); 6] = [
    ("pod", |config| config.pod.0.into()),
    ("cluster.pods", |config| config.pods),
    ("cluster.replicas", |config| config.replicas),
    ("payment.pods", |config| config.payment_pods),
    ("stock.pods", |config| config.stock_pods),
    ("stock.write_quorum", |config| config.write_quorum),
];

/// Groups the keys by TOML section. `entry` formats one key, given its definition, its full name, and its name within the
/// section.
fn by_section(header: &str, entry: impl Fn(&Arg, &str, &str) -> String) -> String {
    let command = Config::command();
    let mut sections: Vec<(&str, String)> = vec![("", header.to_owned())];
    for key in command.get_arguments() {
        let path = key.get_long().unwrap_or_default();
        let (section, name) = path.split_once('.').unwrap_or(("", path));
        let entry = entry(key, path, name);
        let at = sections.iter().position(|(known, _)| *known == section).unwrap_or_else(|| {
            sections.push((section, format!("\n[{section}]\n")));
            sections.len() - 1
        });
        let _ = writeln!(sections[at].1, "{entry}");
    }
    sections.into_iter().map(|(_, text)| text).collect()
}

fn default(key: &Arg) -> Option<String> {
    key.get_default_values().first().map(|default| default.to_string_lossy().into_owned())
}

fn assignment(name: &str, text: &str) -> String {
    format!("{name} = {}", toml_value(text))
}

fn unset(key: &Arg, name: &str) -> String {
    format!("# {name} ={}", if key.is_required_set() { "   (must be set)" } else { "" })
}
