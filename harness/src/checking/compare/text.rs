//! Prints a comparison: first the table, then the evidence.

use super::Comparison;
use super::column::Column;
use super::service::Service;
use crate::checking::headline::violates;
use crate::checking::share::Share;
use crate::outln;
use crate::terminal::out::Style;
use crate::terminal::summary::wrap;
use quorate_checkers::verdict::Valid;
use std::collections::BTreeSet;

/// The explanation of a row of the table.
pub(super) const LONGEST_IN_DOUBT_LOCK: &str = "longest in-doubt lock: how long a key stayed locked \
                                        because no reachable node knew whether a transaction had \
                                        committed";

/// The reason for an empty column.
const NO_MODEL: &str = "No consistency model applies to its operations. Use `quorate check`, \
                        which also checks the guarantees of workloads.";

/// Cells that are wider than this do not widen their column.
const CELL_MAX: usize = 42;

/// Prints a comparison.
pub fn print(comparison: &Comparison) {
    let style = Style::stdout();
    print_table(comparison, style);
    if comparison.has_in_doubt_locks() {
        outln!();
        outln!("{}", wrap(LONGEST_IN_DOUBT_LOCK, 0));
    }
    for column in &comparison.columns {
        print_reasons(column, style);
    }
    for (name, service) in comparison.services() {
        print_service(name, service, style);
    }
    let letters = comparison.letters().into_iter();
    let letters: Vec<String> = letters.map(|(name, pacelc)| format!("{name}: {pacelc}")).collect();
    if !letters.is_empty() {
        outln!();
        outln!("{}", style.bold(&letters.join(", ")));
    }
}

fn print_table(comparison: &Comparison, style: Style) {
    let rows = comparison.table();
    let length = |text: &str| text.chars().count();
    let first = rows.iter().map(|row| length(row.name)).max().unwrap_or(0);
    let column_width = |(at, column): (usize, &Column)| {
        let widest = rows.iter().map(|row| length(&row.cells[at].text)).max().unwrap_or(0);
        widest.min(CELL_MAX).max(length(&column.name))
    };
    let widths: Vec<usize> = comparison.columns.iter().enumerate().map(column_width).collect();
    let names = comparison.columns.iter().zip(&widths);
    let names = names.map(|(column, width)| style.bold(&format!("{:width$}", column.name)));
    outln!("{}", names.fold(" ".repeat(first), |line, name| line + "  " + &name).trim_end());
    for (at, row) in rows.iter().enumerate() {
        let is_model = |row: &super::TableRow| row.cells.iter().any(|cell| cell.valid.is_some());
        if at > 0 && is_model(&rows[at - 1]) && !is_model(row) {
            outln!();
        }
        let cells = row.cells.iter().zip(&widths).map(|(cell, width)| {
            let padded = format!("{:width$}", cell.text);
            cell.valid.map(|valid| style.verdict(valid, &padded)).unwrap_or(padded)
        });
        let line = cells.fold(format!("{:first$}", row.name), |line, cell| line + "  " + &cell);
        outln!("{}", line.trim_end());
    }
}

fn print_reasons(column: &Column, style: Style) {
    for evidence in &column.evidence {
        outln!();
        let violation = violates(&[evidence.model.name().to_owned()]);
        outln!("{} {}", style.bold(&column.name), style.bold(&violation));
        for line in evidence.anomaly.explanation.lines() {
            outln!("{}", wrap(line, 2));
        }
        for operation in &evidence.operations {
            outln!("  {operation}");
        }
    }
    let unknown = column.cells.values().filter(|cell| cell.valid == Valid::Unknown);
    let mut seen = BTreeSet::new();
    let goodput = column.goodput.iter().filter(|goodput| goodput.recovers == Valid::Unknown);
    let reasons = unknown.map(|cell| &cell.why).chain(goodput.map(|goodput| &goodput.why));
    let is_empty = column.cells.is_empty() && column.goodput.is_none() && column.service.is_none();
    let reasons = reasons.filter_map(Option::as_deref).chain(is_empty.then_some(NO_MODEL));
    for (at, why) in reasons.filter(|why| seen.insert(*why)).enumerate() {
        if at == 0 {
            outln!("\n{} is undecided:", style.bold(&column.name));
        }
        outln!("{}", wrap(why, 2));
    }
}

fn print_service(name: &str, service: &Service, style: Style) {
    outln!();
    outln!("{}", style.bold(name));
    for (what, words) in shares(service) {
        outln!("  {what:20}  {words}");
    }
    let period = |&(begin, end): &(f64, f64)| format!("{begin:.0} to {end:.0} ms");
    for outage in service.outages.iter().filter(|outage| !outage.windows_ms.is_empty()) {
        let windows = crate::text::join(outage.windows_ms.iter().map(period), ", ");
        let during = period(&(outage.begin_ms, outage.end_ms));
        let fault = format!("{} {}, {during}", outage.fault, outage.on);
        outln!("  {:20}  no answer from {windows} ({fault})", "unavailable");
    }
}

/// Returns the shares and the warning, with their names. Partitions, if any, have their own shares.
pub(super) fn shares(service: &Service) -> Vec<(&'static str, String)> {
    let mut shares = vec![
        ("outside faults", &service.outside_faults),
        ("during faults", &service.during_faults),
    ];
    if service.during_partitions.operations > 0 {
        shares.push(("without a partition", &service.without_partition));
        shares.push(("during partitions", &service.during_partitions));
    }
    let shares = shares.into_iter().map(|(what, share)| (what, share_words(share)));
    let worst = service.describe_worst_node().map(|words| ("worst node", words));
    shares.chain(worst).chain(service.warning.clone().map(|why| ("warning", why))).collect()
}

/// Formats a share: `98.2 % of 4012 operations answered, p50 1.2 ms, p99 30.4 ms`.
pub(super) fn share_words(share: &Share) -> String {
    let Some(answered) = share.answered_share() else { return "no operations".into() };
    let latency = match (share.p50_ms, share.p99_ms) {
        (Some(p50), Some(p99)) => format!(", p50 {p50:.2} ms, p99 {p99:.2} ms"),
        _ => String::new(),
    };
    format!("{:.1} % of {} operations answered{latency}", 100.0 * answered, share.operations)
}
