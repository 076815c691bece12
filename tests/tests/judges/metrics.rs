//! The figures of both daemons are read by the tools of Prometheus, in both formats.

use crate::bench::Judge;
use crate::network::Network;
use crate::programs::http_accepting;

#[test]
#[ignore = "foreign: judges"]
fn both_formats_of_metrics_are_read() {
    let mut network = Network::new(1);
    network.nodes[0].more = "[monitoring]\nlisten = \"127.0.0.1:0\"\n".to_owned();
    network.start_nodes();
    let witnesses = network.cosigners();
    network.start_coordinator(&witnesses, 1);
    let node = network.nodes[0].daemon.as_ref().unwrap().ready["monitoring"].as_str().unwrap().to_owned();
    // Each series is there before anything happens, or the first event would be no increase.
    for (server, series) in [
        (network.address(), "quorate_rejected_total{reason=\"bad-signature\"} 0\n"),
        (node, "quorate_node_results_total{outcome=\"different\"} 0\n"),
    ] {
        for (judge, accept) in [(Judge::Metrics, "*/*"), (Judge::PrometheusClient, "application/openmetrics-text")] {
            let (status, text) = http_accepting("GET", &format!("{server}/metrics"), "", accept).unwrap();
            assert_eq!(status, 200, "{text}");
            assert!(text.contains(series), "{text}");
            assert!(text.contains("quorate_mesh_sync_bytes_total{direction=\"in\"} "), "{text}");
            let Some(judge) = judge.summon() else { continue };
            judge.accepts(&[network.write("metrics", &text).to_str().unwrap()]);
            // The same judge refuses two descriptions of one family.
            let twice = text.replace("# EOF\n", "") + "# TYPE quorate_mesh_total counter\n# EOF\n";
            judge.refuses(&[network.write("metrics", &twice).to_str().unwrap()]);
        }
    }
}
