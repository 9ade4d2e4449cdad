//! A span's place in a trace, and its form in a header (W3C Trace Context, section 3.2).

use http::HeaderValue;

/// Identifies a span. Neither id is 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SpanContext {
    pub(super) trace_id: u128,
    pub(super) span_id: u64,
    /// Whether the trace is recorded. The first server decides for all, so that traces are complete.
    pub(super) is_sampled: bool,
}

impl SpanContext {
    pub(super) fn root(is_sampled: bool) -> Self {
        Self { trace_id: rand::random::<u128>().max(1), span_id: 0, is_sampled }.child()
    }

    pub(super) fn child(self) -> Self {
        Self { span_id: rand::random::<u64>().max(1), ..self }
    }

    /// Parses `VERSION-TRACE-SPAN-FLAGS`. Versions after 0 may append fields.
    pub(super) fn parse(header: &HeaderValue) -> Option<Self> {
        let mut fields = header.to_str().ok()?.split('-');
        let mut hex = |digits: usize| {
            let is_hex = |field: &&str| field.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
            u128::from_str_radix(fields.next().filter(|field| field.len() == digits).filter(is_hex)?, 16).ok()
        };
        let (version, trace_id, span_id, flags) = (hex(2)?, hex(32)?, u64::try_from(hex(16)?).ok()?, hex(2)?);
        let is_valid = version != 0xff && (version > 0 || fields.next().is_none()) && trace_id != 0 && span_id != 0;
        is_valid.then_some(Self { trace_id, span_id, is_sampled: flags & 1 == 1 })
    }

    pub(super) fn to_header(self) -> Option<HeaderValue> {
        let Self { trace_id, span_id, is_sampled } = self;
        HeaderValue::try_from(format!("00-{trace_id:032x}-{span_id:016x}-{:02x}", u8::from(is_sampled))).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "00-0af7651916cd43dd8448eb211c80319c-00ad6b7169203331-01";

    fn parse(text: &str) -> Option<SpanContext> {
        SpanContext::parse(&text.parse().unwrap())
    }

    #[test]
    fn a_header_is_parsed_and_written() {
        let context = parse(HEADER).unwrap();
        assert_eq!((context.span_id, context.is_sampled), (0x00ad_6b71_6920_3331, true));
        assert_eq!(context.to_header().unwrap(), HEADER);
        assert!(!parse(&HEADER.replace("-01", "-02")).unwrap().is_sampled);
        assert_eq!(parse(&format!("01{}-later", &HEADER[2..])), Some(context));
    }

    #[test]
    fn invalid_headers_are_ignored() {
        for text in [
            String::new(),
            HEADER.to_uppercase(),
            format!("{HEADER}-more"),
            format!("ff{}", &HEADER[2..]),
            HEADER[..HEADER.len() - 1].to_owned(),
            HEADER.replace("00ad", "+0ad"),
            HEADER.replace("00ad6b7169203331", &"0".repeat(16)),
            HEADER.replace("0af7651916cd43dd8448eb211c80319c", &"0".repeat(32)),
        ] {
            assert_eq!(parse(&text), None, "{text}");
        }
    }
}
