//! The generated code is tested in `rowlock_proto::wire`, which has the messages.

use syn::parse_quote;

use super::*;

fn expansion(input: &DeriveInput) -> String {
    format!("{} {}", expand(input, decode::implement), expand(input, encode::implement))
}

#[track_caller]
fn assert_refused(input: &DeriveInput, error: &str) {
    let code = expansion(input);
    assert!(code.contains("compile_error") && code.contains(error), "{code}");
}

/// Without `..` and `_ =>`, the compiler reports a field or a case that only one side has.
#[test]
fn generated_patterns_and_literals_are_exhaustive() {
    let code = expansion(&parse_quote! {
        #[wire(message = Command, shared(event), except(trace))]
        enum Command {
            Hold { event: EventId, seats: Vec<u32> },
            Close,
        }
    });
    assert!(!code.contains("compile_error"), "{code}");
    assert!(!code.contains("..") && !code.contains(" _ =>"), "{code}");
}

#[test]
fn type_without_a_counterpart_is_refused() {
    assert_refused(
        &parse_quote!(
            struct Day {
                from_ms: u64,
            }
        ),
        "missing #[wire",
    );
    assert_refused(
        &parse_quote!(
            #[wire(partial)]
            enum Kind {
                Close,
            }
        ),
        "expected one of",
    );
}

#[test]
fn option_in_the_wrong_place_is_refused() {
    let input = parse_quote!(
        #[wire(message = Day)]
        struct Day {
            #[wire(partial)]
            from_ms: u64,
        }
    );
    assert_refused(&input, "unknown option `partial`");
}

#[test]
fn second_flattened_field_is_refused() {
    let input = parse_quote!(
        #[wire(oneof = Kind)]
        enum Kind {
            Pair(u32, u32),
        }
    );
    assert_refused(&input, "more than one field is flattened");
}

#[test]
fn skipped_variant_is_refused_for_encoding() {
    let input = parse_quote!(
        #[wire(oneof = Kind)]
        enum Kind {
            #[wire(skip)]
            Step,
        }
    );
    assert_refused(&input, "skipped variant");
}
