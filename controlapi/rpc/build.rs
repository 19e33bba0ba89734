//! Stops a build for a system other than Unix with one message. `compile_error!` would be followed by many errors about missing items.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var_os("CARGO_CFG_UNIX").is_none() {
        println!(
            "cargo::error=`stated`, `statectl` and `controlapi-rpc` need Unix. On Windows, build in WSL."
        );
    }
}
