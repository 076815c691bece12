//! Sends traces of the work on artifacts to an OpenTelemetry collector, if a standard variable such as
//! `OTEL_EXPORTER_OTLP_ENDPOINT` names one. Otherwise nothing is started.
//!
//! The id of a trace is the first half of the artifact's SHA-256. So the work of nodes and coordinators on one artifact is one
//! trace, although no message between them mentions it.
//!
//! In scope: when, where and under which id spans are sent. Out of scope: what they say. Spans are made of times that programs know
//! anyway, once the work is over.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use opentelemetry::trace::{SpanId, TraceContextExt as _, TraceId, Tracer as _, TracerProvider as _};
use opentelemetry::{Context, KeyValue};
use opentelemetry_otlp::SpanExporter;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{IdGenerator, RandomIdGenerator, SdkTracer, SdkTracerProvider};

/// Longest wait for the collector at the end of a program.
const LAST_WAIT: Duration = Duration::from_secs(1);

/// Empty if no traces are sent.
static PROVIDER: OnceLock<SdkTracerProvider> = OnceLock::new();

/// A piece of work that is over.
#[derive(Clone, Debug)]
pub struct Span {
    name: &'static str,
    begin: SystemTime,
    end: SystemTime,
    attributes: Vec<KeyValue>,
    parts: Vec<Span>,
}

/// Keeps the sending of traces going. The last ones are sent when this is dropped.
#[derive(Debug)]
#[must_use]
pub struct Sending(());

/// Starts to send traces for the program `service`, if the environment asks for it.
pub fn start(service: &'static str) -> Sending {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    if is_wanted(variable) {
        match SpanExporter::builder().build() {
            Ok(exporter) => {
                let resource = Resource::builder();
                let resource = if variable("OTEL_SERVICE_NAME").is_some() { resource } else { resource.with_service_name(service) };
                let provider = SdkTracerProvider::builder().with_id_generator(OfArtifact::default()).with_resource(resource.build());
                // Fails only if traces are sent already.
                let _ = PROVIDER.set(provider.with_batch_exporter(exporter).build());
            }
            Err(error) => tracing::error!(%error, "no traces are sent: correct the variables OTEL_EXPORTER_OTLP_…"),
        }
    }
    Sending(())
}

/// Whether traces are sent. Spans need not be made otherwise.
pub fn is_on() -> bool {
    PROVIDER.get().is_some()
}

fn is_wanted(variable: impl Fn(&str) -> Option<String>) -> bool {
    let is = |name, expected| variable(name).is_some_and(|value| value.eq_ignore_ascii_case(expected));
    let has_collector =
        ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"].into_iter().any(|name| variable(name).is_some());
    has_collector && !is("OTEL_SDK_DISABLED", "true") && !is("OTEL_TRACES_EXPORTER", "none")
}

impl Drop for Sending {
    fn drop(&mut self) {
        // The collector may be gone. Its loss must not keep the program from ending.
        let _ = PROVIDER.get().map(|provider| provider.shutdown_with_timeout(LAST_WAIT));
    }
}

impl Span {
    /// Describes work by its name and times.
    pub fn new(name: &'static str, begin: SystemTime, end: SystemTime) -> Self {
        Self { name, begin, end, attributes: Vec::new(), parts: Vec::new() }
    }

    /// Adds a fact. The collector may belong to somebody else, so it must not be secret.
    #[must_use]
    pub fn with(mut self, key: &'static str, value: &(impl ToString + ?Sized)) -> Self {
        self.attributes.push(KeyValue::new(key, value.to_string()));
        self
    }

    /// Adds parts of this work.
    #[must_use]
    pub fn of(mut self, parts: impl IntoIterator<Item = Self>) -> Self {
        self.parts.extend(parts);
        self
    }

    /// Sends the span in the trace of the artifact with this SHA-256.
    pub fn send(self, artifact: &[u8; 32]) {
        let Some(provider) = PROVIDER.get() else { return };
        let (id, _) = artifact.split_first_chunk().expect("32 bytes are more than 16");
        let context = Context::new().with_value(TraceId::from_bytes(*id));
        let _current = context.clone().attach();
        self.send_below(&context, &provider.tracer("quorate"));
    }

    fn send_below(self, parent: &Context, tracer: &SdkTracer) {
        let span = tracer.span_builder(self.name).with_start_time(self.begin).with_attributes(self.attributes);
        let context = parent.with_span(span.start_with_context(tracer, parent));
        self.parts.into_iter().for_each(|part| part.send_below(&context, tracer));
        context.span().end_with_timestamp(self.end);
    }
}

/// Gives a span without a parent the trace of its artifact, which is a value of the current context.
#[derive(Debug, Default)]
struct OfArtifact(RandomIdGenerator);

impl IdGenerator for OfArtifact {
    fn new_trace_id(&self) -> TraceId {
        Context::map_current(|context| context.get().copied()).unwrap_or_else(|| self.0.new_trace_id())
    }

    fn new_span_id(&self) -> SpanId {
        self.0.new_span_id()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traces_are_sent_only_if_the_environment_names_a_collector_and_does_not_forbid_it() {
        let (all, traces) = ("OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT");
        let there = "http://127.0.0.1:4318";
        for (variables, expected) in [
            (&[][..], false),
            (&[(all, there)], true),
            (&[(traces, there)], true),
            (&[(all, there), ("OTEL_TRACES_EXPORTER", "otlp"), ("OTEL_SDK_DISABLED", "false")], true),
            (&[(all, there), ("OTEL_TRACES_EXPORTER", "none")], false),
            (&[(all, there), ("OTEL_SDK_DISABLED", "TRUE")], false),
            (&[("OTEL_SERVICE_NAME", "quorate")], false),
        ] {
            let find = |name: &str| variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
            assert_eq!(is_wanted(find), expected, "{variables:?}");
        }
    }
}
