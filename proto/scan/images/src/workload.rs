//! Finds the images of Kubernetes objects: pods, and whatever has a template for pods. Does no I/O.

use serde_json::Value;

/// Where pods, their controllers and cron jobs keep the specification of a pod.
const SPECIFICATIONS: [&str; 4] = ["/spec", "/template/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec"];

/// The lists of a pod that name images: each with the place of the name in an item, and with the list of its states.
const LISTS: [(&str, &str, &str); 4] = [
    ("initContainers", "/image", "initContainerStatuses"),
    ("containers", "/image", "containerStatuses"),
    ("ephemeralContainers", "/image", "ephemeralContainerStatuses"),
    ("volumes", "/image/reference", ""),
];

/// An image in an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Use {
    /// The name of the container or volume.
    pub name: String,
    /// The reference, as it was typed.
    pub image: String,
    /// The JSON pointer to that reference.
    pub pointer: String,
    /// The reference with the digest that a node has pulled, if the object says so.
    pub pulled: Option<String>,
}

/// The images of an object.
pub fn uses(object: &Value) -> Vec<Use> {
    let mut all = Vec::new();
    for (specification, (list, place, states)) in SPECIFICATIONS.into_iter().flat_map(|at| LISTS.map(|list| (at, list))) {
        let items = object.pointer(&format!("{specification}/{list}")).and_then(Value::as_array);
        for (number, item) in items.into_iter().flatten().enumerate() {
            let Some(image) = item.pointer(place).and_then(Value::as_str) else { continue };
            let pulled = id_in(&object["status"][states], &item["name"]).filter(|id| id.contains('@'));
            all.push(Use {
                name: item["name"].as_str().unwrap_or_default().to_owned(),
                image: image.to_owned(),
                pointer: format!("{specification}/{list}/{number}{place}"),
                pulled: pulled.map(|id| id.trim_start_matches("docker-pullable://").to_owned()),
            });
        }
    }
    all
}

/// The names of the pull secrets of a pod, of a template for pods, or of a service account.
pub fn pull_secrets(object: &Value) -> Vec<String> {
    let lists = SPECIFICATIONS.into_iter().chain([""]).filter_map(|at| object.pointer(at)?["imagePullSecrets"].as_array());
    lists.flatten().filter_map(|secret| secret["name"].as_str()).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// The name of the service account of a pod, or of a template for pods.
pub fn service_account(object: &Value) -> &str {
    let mut names = SPECIFICATIONS.into_iter().filter_map(|at| object.pointer(at)?["serviceAccountName"].as_str());
    names.find(|name| !name.is_empty()).unwrap_or("default")
}

/// The id of the image that a container runs, if its node names no repository. It is usually the digest of the configuration.
pub fn local_id(object: &Value, used: &Use) -> Option<String> {
    let (_, _, states) = LISTS.into_iter().find(|(list, ..)| used.pointer.split('/').any(|part| part == *list))?;
    let id = id_in(&object["status"][states], &used.name.as_str().into()).filter(|id| !id.contains('@'))?;
    let id = id.trim_start_matches("docker://");
    Some(if id.contains(':') { id.to_owned() } else { format!("sha256:{id}") })
}

/// The image id among the states of containers. A container that has not started has none.
fn id_in<'a>(states: &'a Value, name: &Value) -> Option<&'a str> {
    states.as_array()?.iter().find(|state| state["name"] == *name)?["imageID"].as_str().filter(|id| !id.is_empty())
}

/// The objects in one document of `kubectl get` or `helm template`. `None` for any other document.
pub fn objects(document: &Value) -> Option<Vec<&Value>> {
    document["apiVersion"].as_str().and(document["kind"].as_str())?;
    Some(document["items"].as_array().map_or_else(|| vec![document], |items| items.iter().collect()))
}
