//! Reads the judge's tables from the specification, and checks that the code and the tables give the same answer for random cases.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::cell::Cell;

use quorate_proto::Digest;

use super::*;
use crate::judge::case::Unexplained;

const SPECIFICATION: &str = include_str!("../../../../../docs/spec/source-comparison.md");
const CASES: u32 = 40_000;

/// A predicate on a case and on the conclusion that the earlier tables gave for that case.
type Fact = Box<dyn Fn(&Case, &str) -> bool>;

struct Row {
    text: &'static str,
    /// The row applies if at least one fact holds in each inner list.
    conditions: Vec<Vec<Fact>>,
    then: &'static str,
    is_reached: Cell<bool>,
}

struct Table(Vec<Row>);

struct Tables {
    before: Table,
    after: Table,
    by_weight: Table,
    corrections: Table,
    track_record: Table,
}

/// Returns the rows of the two-column table below `heading` in the specification, without the header row.
fn cells(heading: &str) -> Vec<(&'static str, &'static str)> {
    let section = SPECIFICATION.split_once(&format!("\n### {heading}\n")).unwrap().1;
    let rows = section.lines().skip_while(|line| !line.starts_with('|')).take_while(|line| line.starts_with('|')).skip(2);
    rows.map(|row| row.trim_matches(['|', ' ']).split_once(" | ").unwrap()).collect()
}

fn of_release(name: &str) -> Option<fn(&Case) -> bool> {
    Some(match name {
        "otherwise" => |_| true,
        "package" => |case| case.form == FileForm::Package,
        "Debian" => |case| case.form == FileForm::Debian,
        "copy" => |case| case.form == FileForm::Copy,
        "commit" => |case| case.source_status.commit_match().is_some(),
        "versioned" => |case| case.source_status.commit_match() == Some(CommitMatch::Versioned),
        "nearest" => |case| case.source_status.commit_match() == Some(CommitMatch::Nearest),
        "absent" => |case| case.source_status.presence == CommitPresence::Absent,
        "repository" => |case| case.source_status.presence != CommitPresence::NoRepository,
        "other address" => |case| case.source_status.address == RepositoryStatus::Other,
        "new address" => |case| case.source_status.address == RepositoryStatus::New,
        "predecessor" => |case| case.source_status.predecessor.is_some(),
        "versioned predecessor" => |case| case.source_status.predecessor == Some(CommitMatch::Versioned),
        "manifest" => |case| case.source_status.has_manifest,
        "version optional" => |case| case.source_status.may_be_unversioned,
        "believable" => |case| case.source_status.is_believable,
        "hidden" => |case| case.is_hidden,
        "other sum" => |case| case.has_other_sum,
        "looked back" => |case| case.has_looked_back,
        "unexplained code" => |case| case.unexplained.code != Code::None,
        "new code" => |case| matches!(case.unexplained.code, Code::New | Code::Hook),
        "new hook" => |case| case.unexplained.code == Code::Hook,
        "entry" => |case| case.unexplained.entry != Code::None,
        "new entry" => |case| case.unexplained.entry == Code::New,
        "rebuilt members" => |case| case.unexplained.has_rebuilt_members,
        "all source" => |case| case.unexplained.is_all_source,
        "weighed" => |case| case.weighing.is_some(),
        "lacks control" => |case| case.weighing.is_some_and(|weighing| weighing.lacks_control),
        "lacks second build" => |case| case.weighing.is_some_and(|weighing| weighing.lacks_second_build),
        "tracked" => |case| case.track != Signals::Unread,
        "downgraded" => |case| case.track == Signals::Downgraded,
        _ => return None,
    })
}

fn of_rebuild(name: &str) -> Option<fn(RebuildFacts) -> bool> {
    Some(match name {
        "tried" => |_| true,
        "match" => |rebuild| rebuild.end == End::Match,
        "differs" => |rebuild| matches!(rebuild.end, End::Difference(_)),
        "refused" => |rebuild| rebuild.end == End::Refusal,
        "source missing" => |rebuild| rebuild.end == End::NoSource,
        "programs failed" => |rebuild| rebuild.end == End::ProgramFailure,
        "programs differ" => |rebuild| rebuild.end == End::ProgramDifference,
        "signed archive" => |rebuild| rebuild.is_of_signed_archive,
        "only data" => |rebuild| rebuild.end == End::Difference(Extent::Data),
        "only unmade" => |rebuild| matches!(rebuild.end, End::Difference(Extent::Data | Extent::Unmade)),
        "only release tools" => |rebuild| matches!(rebuild.end, End::Difference(Extent::Data | Extent::Unmade | Extent::ReleaseTools)),
        "swapped" => |rebuild| rebuild.end == End::Difference(Extent::Swapped),
        "anomalies" => |rebuild| rebuild.has_anomalies,
        "lacked source" => |rebuild| rebuild.lacked == Some(Lacked::Source),
        "lacked compiler" => |rebuild| rebuild.lacked == Some(Lacked::Compiler),
        "other tools" => |rebuild| rebuild.of_other_tools.is_some(),
        _ => return None,
    })
}

const WEIGHTS: [(&str, Heaviest); 9] = [
    ("packing", Heaviest::Packing),
    ("data", Heaviest::Data),
    ("known from the predecessor", Heaviest::Known),
    ("unmade", Heaviest::Unmade),
    ("a file of another commit", Heaviest::Elsewhere),
    ("a program that differs in the control too", Heaviest::Irreproducible),
    ("unclear", Heaviest::Unclear),
    ("a structural fault", Heaviest::Structure),
    ("new code", Heaviest::NewCode),
];

fn fact(name: &'static str) -> Fact {
    if let Some(reversed) = name.strip_prefix("no ").or(name.strip_prefix("not ")).map(fact) {
        Box::new(move |case, conclusion| !reversed(case, conclusion))
    } else if name.starts_with('`') {
        Box::new(move |_, conclusion| conclusion.starts_with(name))
    } else if name == "replaced" {
        Box::new(|_, conclusion| conclusion.contains(", sign "))
    } else if let Some(weight) = name.strip_prefix("heaviest is ") {
        let (_, heaviest) = *WEIGHTS.iter().find(|(known, _)| *known == weight).unwrap();
        Box::new(move |case, _| case.weighing.is_some_and(|weighing| weighing.heaviest == heaviest))
    } else if let Some(holds) = of_rebuild(name) {
        Box::new(move |case, _| case.rebuild.is_some_and(holds))
    } else {
        let holds = of_release(name).unwrap_or_else(|| panic!("the specification names the unknown fact `{name}`"));
        Box::new(move |case, _| holds(case))
    }
}

impl Table {
    fn read(heading: &str) -> Self {
        let row = |(text, then): (&'static str, &'static str)| Row {
            text,
            conditions: text.split(", ").map(|condition| condition.split(" or ").map(fact).collect()).collect(),
            then,
            is_reached: Cell::new(false),
        };
        Self(cells(heading).into_iter().map(row).collect())
    }

    fn answer(&self, case: &Case, conclusion: &str) -> &'static str {
        let fits = |row: &&Row| row.conditions.iter().all(|facts| facts.iter().any(|holds| holds(case, conclusion)));
        let row = self.0.iter().find(fits).unwrap();
        row.is_reached.set(true);
        row.then
    }
}

impl Tables {
    fn answer(&self, case: &Case) -> String {
        let answer = match case.rebuild.map(|rebuild| (self.after.answer(case, ""), rebuild)) {
            None => self.before.answer(case, ""),
            Some(("go by weight", _)) => self.by_weight.answer(case, ""),
            Some(("go by the weight of the other tools", rebuild)) => {
                self.by_weight.answer(&Case { weighing: rebuild.of_other_tools.map(Weighing::settled), ..*case }, "")
            }
            Some((answer, _)) => answer,
        };
        if !answer.starts_with('`') {
            return answer.to_owned();
        }
        let answer = match self.corrections.answer(case, answer) {
            "unchanged" => answer.to_owned(),
            signed if signed.starts_with("sign ") => format!("{answer}, {signed}"),
            corrected => corrected.to_owned(),
        };
        if !answer.starts_with('`') {
            return answer;
        }
        match (self.track_record.answer(case, &answer), answer.split_once(", ")) {
            ("unchanged", _) => answer,
            (conclusion, Some((_, signed))) if conclusion.starts_with('`') => format!("{conclusion}, {signed}"),
            (other, _) => other.to_owned(),
        }
    }
}

/// Formats a judgement as the specification's tables write it.
fn words(judgement: Judgement) -> String {
    match judgement {
        Judgement::Waits => "wait".to_owned(),
        Judgement::Needs(Need::Rebuild(Fallback::None)) => "rebuild".to_owned(),
        Judgement::Needs(Need::Rebuild(Fallback::SignedArchive)) => "rebuild, or else a signed archive".to_owned(),
        Judgement::Needs(Need::Rebuild(Fallback::Any)) => "rebuild, or else any source".to_owned(),
        Judgement::Needs(Need::Predecessors) => "look back".to_owned(),
        Judgement::Needs(Need::Weights) => "weigh".to_owned(),
        Judgement::Needs(Need::Control) => "build a control".to_owned(),
        Judgement::Needs(Need::SecondBuild) => "build again".to_owned(),
        Judgement::Needs(Need::TrackRecord { is_verified: true }) => "track as verified".to_owned(),
        Judgement::Needs(Need::TrackRecord { is_verified: false }) => "track".to_owned(),
        Judgement::Rules(ruling) => match ruling.withheld_outcome(String::new) {
            None => format!("`{}`", ruling.signed().name()),
            Some(outcome) => format!("`{}`, sign `{}`", ruling.signed().name(), outcome.class()),
        },
    }
}

/// A deterministic source of random choices, derived from a seed.
struct Dice(std::array::IntoIter<u8, 32>);

impl Dice {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::from(self.0.next().unwrap()) % choices.len()]
    }

    fn one_in(&mut self, count: u8) -> bool {
        self.0.next().unwrap().is_multiple_of(count)
    }

    fn case(seed: u32) -> Case {
        use CommitPresence::{Absent, Commit, NoRepository, Unsearched};
        let mut dice = Self((*Digest::of(&seed.to_be_bytes()).as_bytes()).into_iter());
        let source_status = SourceStatus {
            presence: dice.pick(&[
                Commit(CommitMatch::Versioned),
                Commit(CommitMatch::Versioned),
                Commit(CommitMatch::Nearest),
                Absent,
                Unsearched,
                NoRepository,
            ]),
            address: dice.pick(&[RepositoryStatus::Established, RepositoryStatus::Other, RepositoryStatus::New]),
            predecessor: dice.pick(&[None, Some(CommitMatch::Versioned), Some(CommitMatch::Nearest)]),
            has_manifest: dice.one_in(2),
            may_be_unversioned: dice.one_in(2),
            is_believable: !dice.one_in(4),
        };
        let unexplained = Unexplained {
            code: dice.pick(&[Code::None, Code::Generated, Code::New, Code::Hook]),
            entry: dice.pick(&[Code::None, Code::None, Code::Generated, Code::New]),
            has_rebuilt_members: dice.one_in(2),
            is_all_source: dice.one_in(2),
        };
        let weighing = Weighing { heaviest: dice.pick(&WEIGHTS).1, lacks_control: dice.one_in(4), lacks_second_build: dice.one_in(6) };
        Case {
            form: dice.pick(&[
                FileForm::Package,
                FileForm::Package,
                FileForm::Package,
                FileForm::Package,
                FileForm::Copy,
                FileForm::Debian,
            ]),
            source_status,
            is_hidden: dice.one_in(8),
            has_other_sum: dice.one_in(8),
            has_looked_back: !dice.one_in(8),
            unexplained,
            rebuild: (!dice.one_in(4)).then(|| dice.rebuild()),
            weighing: (!dice.one_in(4)).then_some(weighing),
            track: dice.pick(&[Signals::Unread, Signals::Kept, Signals::Kept, Signals::Downgraded]),
        }
    }

    fn rebuild(&mut self) -> RebuildFacts {
        let extent = self.pick(&[Extent::Data, Extent::Unmade, Extent::ReleaseTools, Extent::Wider, Extent::Swapped]);
        let other = self.pick(&[End::Match, End::Refusal, End::NoSource, End::Failure, End::ProgramFailure, End::ProgramDifference]);
        RebuildFacts {
            end: self.pick(&[End::Difference(extent), other]),
            is_of_signed_archive: self.one_in(4),
            has_anomalies: self.one_in(2),
            lacked: self.pick(&[None, None, Some(Lacked::Source), Some(Lacked::Compiler)]),
            of_other_tools: self.pick(&[None, None, Some(Heaviest::Packing), Some(Heaviest::Unclear)]),
        }
    }
}

#[test]
fn the_judge_answers_as_the_tables_of_the_specification_do() {
    let tables = Tables {
        before: Table::read("Before a rebuild"),
        after: Table::read("After a rebuild"),
        by_weight: Table::read("By weight"),
        corrections: Table::read("Corrections"),
        track_record: Table::read("By track record"),
    };
    for case in (0..CASES).map(Dice::case) {
        assert_eq!(words(judge(&case)), tables.answer(&case), "{case:#?}");
    }
    for row in
        [tables.before, tables.after, tables.by_weight, tables.corrections, tables.track_record].into_iter().flat_map(|table| table.0)
    {
        assert!(row.is_reached.get(), "no case reaches the row `{}`", row.text);
    }
}

#[test]
fn the_specification_explains_every_fact_that_its_tables_name() {
    let explained: Vec<_> = cells("The facts").into_iter().flat_map(|(names, _)| names.split(", ")).collect();
    for (condition, _) in ["Before a rebuild", "After a rebuild", "By weight", "Corrections", "By track record"].into_iter().flat_map(cells)
    {
        for name in condition.split(", ").flat_map(|facts| facts.split(" or ")) {
            let name = name.trim_start_matches("no ").trim_start_matches("not ");
            let needs_no_explanation = name == "otherwise" || name.starts_with('`') || name.starts_with("heaviest is ");
            assert!(needs_no_explanation || explained.contains(&name), "`{name}` is not in the table of facts");
        }
    }
}

#[test]
fn a_match_is_signed_only_with_a_conclusion_that_admits_it() {
    for case in (0..CASES).map(Dice::case).filter(|case| case.rebuild.is_some_and(|rebuild| rebuild.end == End::Match)) {
        if let Judgement::Rules(ruling @ Ruling { withheld: None, .. }) = judge(&case) {
            assert!(ruling.signed().admits_a_match(), "{case:#?}");
        }
    }
}
