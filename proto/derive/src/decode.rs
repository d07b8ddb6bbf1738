//! Generates `FromWire`.

use proc_macro2::TokenStream;
use quote::{ToTokens as _, quote, quote_spanned};
use syn::Result;

use crate::model::{Conversion, Field, Oneof, Record, Shape, Variant, variable};

pub(crate) fn implement(conversion: &Conversion) -> Result<TokenStream> {
    let Conversion { rust, wire, shape, or_default } = conversion;
    let from = |wire: TokenStream, body: TokenStream| {
        quote! {
            #[doc(hidden)]
            #[automatically_derived]
            impl __wire::FromWire<#wire> for #rust {
                fn from_wire(__message: #wire) -> ::core::result::Result<Self, __wire::Error> {
                    #body
                }
            }
        }
    };
    let body = match shape {
        Shape::Struct(fields) => record(&quote!(Self), fields),
        Shape::Oneof(cases) => oneof(wire, cases),
        Shape::Enumeration(variants) => return Ok(from(quote!(i32), enumeration(wire, variants))),
    };
    let present = from(wire.clone(), body);
    // prost wraps every message and oneof in an `Option`. If the Rust field is not optional, it needs this conversion.
    let unwrap = if *or_default {
        quote!(unwrap_or_default())
    } else {
        quote!(ok_or(__wire::Error::new("missing"))?)
    };
    let required = from(
        quote!(::core::option::Option<#wire>),
        quote!(__wire::FromWire::from_wire(__message.#unwrap)),
    );
    Ok(quote!(#present #required))
}

/// Returns the statements that convert `__message` to the struct or variant `path`.
fn record(path: &TokenStream, record: &Record) -> TokenStream {
    let Record { message, fields, own, except } = record;
    let variables = own.iter().map(variable);
    let take_apart = if record.flattened().is_none() {
        quote!(let #message { #(#own: #variables,)* #(#except: _,)* } = __message;)
    } else if own.is_empty() {
        quote!()
    } else {
        quote! {
            let mut __message = __message;
            #(let #variables = ::core::mem::take(&mut __message.#own);)*
        }
    };
    let (members, values) = (fields.iter().map(|it| &it.member), fields.iter().map(field));
    quote! {
        #take_apart
        Ok(#path { #(#members: #values),* })
    }
}

fn field(field: &Field) -> TokenStream {
    let Field { names, options, .. } = field;
    if options.skip || options.output_only {
        return quote!(::core::default::Default::default());
    }
    let (value, span) = (field.variables(), field.span());
    let convert = match &options.from {
        Some(function) => function.to_token_stream(),
        None => quote_spanned!(span=> __wire::FromWire::from_wire),
    };
    let name = names.first().map(ToString::to_string);
    let name = name.map(|name| quote!(.map_err(|error| error.in_field(#name))));
    let invalid = options.invalid.then(|| quote!(.map_err(__wire::Error::into_invalid)));
    quote!(#convert(#value) #name #invalid?)
}

fn oneof(wire: &TokenStream, oneof: &Oneof) -> TokenStream {
    let Oneof { path, in_message, shared, except, partial, variants } = oneof;
    let shared_variables: Vec<_> = shared.iter().map(variable).collect();
    let take_apart = in_message.then(|| {
        quote! {
            let #wire { #(#shared: #shared_variables,)* #(#except: _,)* kind: __kind } = __message;
            let __message = __kind.ok_or(__wire::Error::new("missing or unknown").in_field("kind"))?;
        }
    });
    let arms = variants.iter().filter(|it| !it.skip).map(|variant| {
        let Variant { ident, case, cases, .. } = variant;
        let pattern = if cases.is_empty() {
            quote!(#path::#case(__message))
        } else {
            quote!(__message @ (#(#path::#cases(_))|*))
        };
        let body = match &variant.from {
            Some(function) => quote!(#function(#(#shared_variables,)* __message)),
            None => record(&quote!(Self::#ident), &variant.record),
        };
        quote!(#pattern => { #body })
    });
    let rest = partial.then(|| quote!(_ => Err(__wire::Error::new("unexpected kind"))));
    quote! {
        #take_apart
        match __message { #(#arms)* #rest }
    }
}

fn enumeration(wire: &TokenStream, variants: &[Variant]) -> TokenStream {
    let decoded = variants.iter().filter(|it| !it.skip);
    let (cases, idents): (Vec<_>, Vec<_>) = decoded.map(|it| (&it.case, &it.ident)).unzip();
    let rest = match variants.iter().find(|it| it.other) {
        Some(Variant { ident, .. }) => quote!(Err(_) => Ok(Self::#ident)),
        None => quote! {
            Ok(#wire::Unspecified) | Err(_) => Err(__wire::Error::new("missing or unknown"))
        },
    };
    quote! {
        match #wire::try_from(__message) {
            #(Ok(#wire::#cases) => Ok(Self::#idents),)*
            #rest
        }
    }
}
