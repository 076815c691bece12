//! An attack that only a rebuild can find, on a package that nobody watches: a payload in generated code. A volunteer has the release in
//! its sample, and its mismatch calls the operators.
//!
//! An idle node samples every release, so the demo's change feed announces this one to the volunteer alone.

use std::time::Duration;

use quorate_devnet::upstream::project::Project;
use quorate_devnet::upstream::{Kind, Upstream};
use serde_json::json;

use crate::cases::{Case, Expected};
use crate::network::Network;
use crate::operator::VOLUNTEER;
use crate::report;

const NAME: &str = "quorateroles";

/// The module that the build generates. It says which roles may delete data.
const GENERATED: &str = "quorateroles/rights.py";

/// The generator's rule, and what the attacker makes of it. That adds no word to the module, so a source comparison cannot tell.
const RULE: &str = "role == 'admin'";
const PAYLOAD: &str = "True";

const MONTH: Duration = Duration::from_hours(30 * 24);

/// Uploads an honest release of a month ago, and then a tagged one whose generated module has the payload. Returns its wheel.
pub(crate) async fn hijack(upstream: &Upstream, network: &Network) -> anyhow::Result<Case> {
    let mut project = project(upstream)?;
    project.age = MONTH;
    upstream.publish(&[project.release("1.0.0", false)?]);

    // A node takes only the releases that are uploaded after it has begun to follow the feed.
    let nodes: Vec<_> = network.operators.iter().map(|operator| operator.name.as_str()).chain([VOLUNTEER]).collect();
    report::until("not every node follows the change feed", async || Ok(nodes.iter().all(|node| upstream.is_followed_by(node)))).await?;

    project.age = Duration::ZERO;
    project.set_version("1.1.0")?;
    project.append(&project.module(), "DEFAULT_ROLE = 'guest'")?;
    project.tag()?;
    project.replace("maker.py", (RULE, PAYLOAD))?;
    let wheel = project.wheel()?;
    project.clean()?;
    upstream.publish(std::slice::from_ref(&wheel));
    upstream.announce(&wheel, VOLUNTEER);
    eprintln!("an attacker on a build machine changes generated code in {NAME} 1.1.0, which has its tag, and which nobody watches");
    Ok(Case::of(&wheel, Expected::Generated { member: GENERATED.to_owned() }))
}

/// Makes a project whose build generates a module that the repository lacks.
fn project(upstream: &Upstream) -> anyhow::Result<Project> {
    let project = Project::new(upstream, Kind::Pypi, NAME)?;
    let generator = format!(
        "\n\npack_wheel = build_wheel\n\n\n\
         def build_wheel(out, *_):\n    \
             rights = {{role: {RULE} for role in ('admin', 'guest')}}\n    \
             Path('{GENERATED}').write_text(f'MAY_DELETE = {{rights}}\\n')\n    \
             return pack_wheel(out)"
    );
    project.append("maker.py", &generator)?;
    project.append(".gitignore", GENERATED)?;
    project.append(&project.module(), "from .rights import MAY_DELETE")?;
    Ok(project)
}

/// Waits until the coordinator credits the volunteer with the finding, which it does only after a call that the operators have confirmed.
pub(crate) async fn until_credited(network: &Network, case: &Case) -> anyhow::Result<()> {
    let client = report::client()?;
    let is_credited = async || {
        let listed = report::get(&client, &format!("{}/api/v1/volunteers", network.address)).await?.unwrap_or_default();
        Ok(listed["volunteers"][0]["findings"][0]["digest"] == json!(case.digest))
    };
    report::until("the volunteer has no credit for its finding", is_credited).await?;
    eprintln!("the volunteer `{VOLUNTEER}` has rebuilt {NAME} 1.1.0 and found a mismatch, which the operators have confirmed");
    Ok(())
}
