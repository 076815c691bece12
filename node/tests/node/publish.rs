//! A maintainer checks a release before it is published: by hand, and in the workflows of `deploy/github`.

mod check;
mod project;
mod workflows;
