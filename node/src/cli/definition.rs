//! `quorate-node definition`: compares reviewed definitions with what the node infers today.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::Subcommand;
use quorate_engine::pipeline::{Job, WrittenRecipe};
use quorate_inspect::definition::{Definition, DefinitionFile, Definitions, RecipeDefinition, Settings};
use serde_json::{Value, json};

use super::Format;
use super::engine::EngineArgs;

/// Exit code if a definition no longer fits what the node infers.
const DRIFTED: u8 = 1;

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Compare build definitions with the settings that the node infers now, without building
    ///
    /// A recipe is only checked for its form. Exit code 1 means that an inferred setting has changed since the definition was reviewed.
    Check(Args),
}

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The definition files
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    engine: EngineArgs,
    /// Output format
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

pub(crate) async fn run(command: Command) -> anyhow::Result<ExitCode> {
    let Command::Check(args) = command;
    let definitions = args.files.iter().map(|file| DefinitionFile::read(file)).collect::<Result<Vec<_>, _>>()?;
    let scratch = super::engine::scratch()?;
    let engine = args.engine.engine(scratch.path())?;
    let mut views = Vec::new();
    for (file, definition) in args.files.iter().zip(&definitions) {
        if !Definitions::loads(file) {
            eprintln!("warning: nodes ignore {}, because its name does not end in .yaml", file.display());
        }
        let definition = match definition {
            DefinitionFile::Overrides(definition) => definition,
            DefinitionFile::Recipe(definition) => {
                views.push(recipe_view(definition).with_context(|| format!("cannot use the definition {}", file.display()))?);
                continue;
            }
        };
        let job = Job { file: definition.artifact.clone(), ..Job::of(definition.package.clone()) };
        let inferred = engine.infer(&job).await.with_context(|| format!("inferring for {}", file.display()))?;
        views.push(view(definition, &inferred));
    }
    match args.format {
        Format::Json => println!("{}", json!({ "schemaVersion": 1, "definitions": views })),
        Format::Human => views.iter().for_each(print),
    }
    let is_drifted = views.iter().any(|view| view["drifted"] == true);
    Ok(if is_drifted { ExitCode::from(DRIFTED) } else { ExitCode::SUCCESS })
}

fn view(definition: &Definition, inferred: &Settings) -> Value {
    let rows: Vec<_> = definition
        .overrides
        .iter()
        .map(|change| {
            let found = inferred.get(&change.field);
            json!({
                "field": change.field.to_string(), "to": change.to, "insteadOf": change.instead_of, "inferred": found,
                "drifted": found != change.instead_of.as_ref(),
            })
        })
        .collect();
    json!({
        "package": definition.package, "artifact": definition.artifact, "reason": definition.reason, "digest": definition.digest,
        "overrides": rows, "drifted": !definition.drift(inferred).is_empty(),
    })
}

/// Checks the recipe of a definition. It replaces no inferred value, so it cannot drift.
fn recipe_view(definition: &RecipeDefinition) -> anyhow::Result<Value> {
    WrittenRecipe::of_definition(definition)?;
    Ok(json!({
        "package": definition.package, "artifact": null, "reason": definition.reason, "digest": definition.digest,
        "overrides": [], "drifted": false, "recipe": definition.recipe,
    }))
}

fn print(view: &Value) {
    let text = |value: &Value| value.as_str().unwrap_or("nothing").to_owned();
    println!("{}  {}", text(&view["package"]), text(&view["reason"]));
    if view["recipe"].is_string() {
        println!("  the recipe is valid");
    }
    for row in view["overrides"].as_array().into_iter().flatten() {
        let drifted =
            if row["drifted"] == true { format!("  DRIFTED: reviewed against {}", text(&row["insteadOf"])) } else { String::new() };
        println!("  {}: {} -> {}{drifted}", text(&row["field"]), text(&row["inferred"]), text(&row["to"]));
    }
}
