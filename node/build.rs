//! Generates the gRPC code: the client of the coordinator, whose messages are `quorate_proto::api`, and both sides of the farm.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let api = "../proto/api";
    println!("cargo:rerun-if-changed={api}");
    let descriptors = protox::compile(["quorate/v1/coordinator.proto"], [api])?;
    tonic_prost_build::configure()
        .build_server(false)
        .bytes(".")
        .extern_path(".quorate.v1", "::quorate_proto::api")
        .compile_fds(descriptors)?;
    tonic_prost_build::configure().compile_fds(protox::compile(["quorate/farm/v1/farm.proto"], [api])?)?;
    Ok(())
}
