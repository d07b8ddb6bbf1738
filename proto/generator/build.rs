//! Compiles the protobuf contract without a `protoc` binary.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=../proto");
    println!("cargo:rerun-if-changed=build.rs");

    let files = [
        "inventory",
        "cluster",
        "diagnosis",
        "members",
        "raft",
        "backup",
        "archive",
        "repair",
        "presence",
    ]
    .map(|name| format!("rowlock/v1/{name}.proto"));
    let descriptors = protox::compile(files, ["../proto"])?;

    // Few calls have a trace. In the others, it takes only the room of a pointer.
    let mut builder = tonic_prost_build::configure().boxed(".rowlock.v1.Call.trace");
    // It would be the largest answer, and make every other one as large.
    builder = builder.boxed(".rowlock.v1.QueryReply.kind.booking_with_event");
    // These are rare and large, and would make every command and answer as large.
    builder = builder
        .boxed(".rowlock.v1.Command.kind.season")
        .boxed(".rowlock.v1.QueryReply.kind.season_records");
    // Few bookings have these, and every answer to a hold would carry their size.
    builder =
        builder.boxed(".rowlock.v1.Booking.purchase").boxed(".rowlock.v1.Booking.pending_change");
    builder.bytes(".").compile_fds(descriptors)?;
    Ok(())
}
