//! Derives `FromWire` and `IntoWire`, the conversions of `rowlock_proto::wire`.
//!
//! Owns: the `#[wire(…)]` attribute (`model`) and the generated code (`decode`, `encode`). Must not: know any
//! particular type. Each field is converted by its own implementation of the traits.
//!
//! The macro that names a program's commit (`commit`) is here too, because it must be a procedural one.
//!
//! Fields and variants are matched by name. The generated code names every field and variant of both sides, so one
//! that is added to only one side does not compile. The implementations are hidden from documentation.
//!
//! `rowlock_proto::wire`, which has the messages, has an example.
//!
//! # Attributes
//!
//! Protobuf types are named relative to `rowlock_proto::v1`. A type has one attribute for each of its counterparts.
//!
//! | on a type | meaning |
//! |---|---|
//! | `message = M` | A struct is the message `M`. An enum is the oneof `kind` of `M`. |
//! | `oneof = m::Kind` | An enum is this oneof. |
//! | `enumeration = E` | An enum is a protobuf enum. Its `Unspecified` and unknown numbers are errors. |
//! | `except(a, b)` | The type lacks these fields of the message: they are ignored, and encoded as defaults. |
//! | `shared(a, b)` | The message has these fields beside its oneof; variants have them as their own. |
//! | `partial` | The enum has only some cases of the oneof. The others are errors. |
//! | `or_default` | Where the struct is required, a missing message decodes as an empty one. Default: it is an error. |
//! | `instance = T<U>` | The conversion is for this instance of a generic type. |
//!
//! | on a variant | meaning |
//! |---|---|
//! | `name = Case` | The name of the case, if it differs. |
//! | `message = M`, `except(…)` | The message of the case. Default: the case's name, or `Done` if it has no fields. |
//! | `cases(A, B)` | The variant stands for several cases. Its one field is converted from the whole oneof. |
//! | `from = f` | `f(shared fields…, value of the case)` decodes the variant. |
//! | `other` | Unknown numbers of a protobuf enum decode to this variant. |
//! | `skip` | The variant is never decoded. |
//!
//! | on a field | meaning |
//! |---|---|
//! | `name = a` | The name in the message, if it differs. |
//! | `fields(a, b)` | The field is converted from a tuple of these fields. |
//! | `flatten` | The field is converted from the whole message or case. Its type has the sibling fields in `except`. |
//! | `from = f`, `into = g` | These functions convert the field. `f` returns a `Result`. |
//! | `invalid` | An error has the code `invalid` instead of `malformed`. |
//! | `output_only` | The field is encoded, but decodes to its default. |
//! | `skip` | The message lacks the field. It decodes to its default. |
//!
//! A field of a tuple variant is flattened unless it has a `name`.
//!
//! # Why not an existing crate
//!
//! `prost-dto` derives only `From`, so it can't refuse a short id or a missing message. `o2o` derives `TryFrom`, but
//! needs an expression on each field whose type differs, which is most of them, and reads fields one by one, so a new
//! field of a message goes unnoticed. Both implement the standard traits, which would put wire messages into the
//! client's public API.

mod commit;
mod decode;
mod encode;
mod model;

use proc_macro::TokenStream;
use proc_macro2::TokenStream as Tokens;
use syn::{DeriveInput, parse_macro_input};

use crate::model::Conversion;

/// Derives the conversion from a protobuf message, oneof or enum.
#[proc_macro_derive(FromWire, attributes(wire))]
pub fn from_wire(input: TokenStream) -> TokenStream {
    expand(&parse_macro_input!(input), decode::implement).into()
}

/// Derives the conversion into a protobuf message, oneof or enum.
#[proc_macro_derive(IntoWire, attributes(wire))]
pub fn into_wire(input: TokenStream) -> TokenStream {
    expand(&parse_macro_input!(input), encode::implement).into()
}

/// Derives nothing. A crate that is built without protobuf imports it under the names of the other two, so that its
/// attributes need no `cfg_attr`.
#[proc_macro_derive(NoWire, attributes(wire))]
pub fn no_wire(_: TokenStream) -> TokenStream {
    TokenStream::new()
}

/// Expands to the commit that git has checked out, if any, for `rowlock_proto::name_commit!`.
#[proc_macro]
pub fn checked_out_commit(_: TokenStream) -> TokenStream {
    commit::checked_out().into()
}

fn expand(input: &DeriveInput, implement: fn(&Conversion) -> syn::Result<Tokens>) -> Tokens {
    let implementations = Conversion::parse_all(input)
        .and_then(|all| all.iter().map(implement).collect::<syn::Result<Tokens>>());
    match implementations {
        Ok(implementations) => quote::quote! {
            const _: () = {
                use ::rowlock_proto::{v1 as __v1, wire as __wire};
                #implementations
            };
        },
        Err(error) => error.into_compile_error(),
    }
}

#[cfg(test)]
mod tests;
