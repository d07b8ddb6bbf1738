//! Generates `IntoWire`.

use proc_macro2::TokenStream;
use quote::{ToTokens as _, format_ident, quote, quote_spanned};
use syn::{Error, Result};

use crate::model::{Conversion, Oneof, Record, Shape, Variant, variable};

pub(crate) fn implement(Conversion { rust, wire, shape, .. }: &Conversion) -> Result<TokenStream> {
    let into = |wire: TokenStream, body: TokenStream| {
        quote! {
            #[doc(hidden)]
            #[automatically_derived]
            impl __wire::IntoWire<#wire> for #rust {
                fn into_wire(self) -> #wire {
                    #body
                }
            }
        }
    };
    let arms = match shape {
        Shape::Struct(fields) => {
            let (pattern, statements) = record(&quote!(Self), fields);
            quote!(#pattern => { #statements __message })
        }
        Shape::Oneof(oneof) => {
            oneof.variants.iter().map(|it| variant(wire, oneof, it)).collect::<Result<_>>()?
        }
        Shape::Enumeration(variants) => {
            let (cases, idents) =
                (variants.iter().map(|it| &it.case), variants.iter().map(|it| &it.ident));
            return Ok(into(
                quote!(i32),
                quote!(match self { #(Self::#idents => #wire::#cases.into()),* }),
            ));
        }
    };
    let bare = into(wire.clone(), quote!(match self { #arms }));
    // prost makes every message and oneof an `Option`.
    let in_option = into(
        quote!(::core::option::Option<#wire>),
        quote!(Some(__wire::IntoWire::into_wire(self))),
    );
    Ok(quote!(#bare #in_option))
}

/// Returns a pattern that binds the fields of the struct or variant `path`, and the statements that build `__message`
/// from those fields.
fn record(path: &TokenStream, record: &Record) -> (TokenStream, TokenStream) {
    let Record { message, fields, own, except } = record;
    let (mut bindings, mut statements) = (Vec::new(), TokenStream::new());
    for (index, field) in fields.iter().enumerate() {
        let (member, value) = (&field.member, format_ident!("__field{index}"));
        bindings.push(quote!(#member: #value));
        if !field.options.skip {
            let convert = match &field.options.into {
                Some(function) => function.to_token_stream(),
                None => quote_spanned!(field.span()=> __wire::IntoWire::into_wire),
            };
            let variables = field.variables();
            statements.extend(quote!(let #variables = #convert(#value);));
        }
    }
    let variables = own.iter().map(variable);
    if record.flattened().is_none() {
        let defaults = quote!(#(#except: ::core::default::Default::default(),)*);
        statements.extend(quote!(let __message = #message { #(#own: #variables,)* #defaults };));
    } else if !own.is_empty() {
        statements.extend(quote! {
            let mut __message: #message = __message;
            #(__message.#own = #variables;)*
        });
    }
    (quote!(#path { #(#bindings),* }), statements)
}

fn variant(wire: &TokenStream, oneof: &Oneof, variant: &Variant) -> Result<TokenStream> {
    let Variant { ident, case, cases, record: fields, .. } = variant;
    if variant.skip {
        return Err(Error::new(ident.span(), "a skipped variant can't be encoded"));
    }
    let Oneof { path, shared, except, .. } = oneof;
    let (pattern, statements) = record(&quote!(Self::#ident), fields);
    let mut value =
        if cases.is_empty() { quote!(#path::#case(__message)) } else { quote!(__message) };
    if oneof.in_message {
        let (given, absent): (Vec<_>, Vec<_>) = shared.iter().partition(|it| fields.has(it));
        let variables = given.iter().copied().map(variable);
        let absent = absent.into_iter().chain(except);
        value = quote!(#wire {
            #(#given: #variables,)*
            #(#absent: ::core::default::Default::default(),)*
            kind: Some(#value),
        });
    }
    Ok(quote!(#pattern => { #statements #value }))
}
