//! Predicates, which select rows by their values.

use crate::value::{Number, Value};

/// A condition on the value of a row.
#[derive(Clone, Debug, PartialEq)]
pub enum Predicate {
    /// `true`: every row.
    True,
    /// `["=", v]`: rows with this value.
    Equals(Value),
    /// `["mod", n, r]`: rows whose value is an integer that leaves the remainder `r` when divided
    /// by `n`.
    Modulo(i64, i64),
}

impl Predicate {
    /// Parses a predicate as it is written in a history.
    pub fn of(value: &Value) -> Option<Predicate> {
        if matches!(value, Value::Bool(true)) || value.as_str() == Some("true") {
            return Some(Predicate::True);
        }
        let list = value.as_list()?;
        match (list.first()?.as_str()?, &list[1..]) {
            ("=", [expected]) => Some(Predicate::Equals(expected.clone())),
            ("mod", [divisor, rest]) => {
                let divisor = divisor.as_int().filter(|divisor| *divisor > 0)?;
                // SQL has negative remainders, which would match no row here.
                let rest = rest.as_int().filter(|rest| (0..divisor).contains(rest))?;
                Some(Predicate::Modulo(divisor, rest))
            }
            _ => None,
        }
    }

    /// Returns whether a row with this value matches.
    pub fn matches(&self, value: &Value) -> bool {
        match self {
            Predicate::True => true,
            Predicate::Equals(expected) => expected == value,
            Predicate::Modulo(divisor, rest) => {
                let small = value.as_int().map(|integer| integer.rem_euclid(*divisor));
                small.or_else(|| Number::of(value)?.remainder(*divisor)) == Some(*rest)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(written: &str, yes: &[i64], no: &[i64]) {
        let predicate = Predicate::of(&Value::from_json(written).unwrap()).unwrap();
        for value in yes {
            assert!(predicate.matches(&Value::Int(*value)), "{written} {value}");
        }
        for value in no {
            assert!(!predicate.matches(&Value::Int(*value)), "{written} {value}");
        }
    }

    #[test]
    fn predicates_match_their_values() {
        check("true", &[0, 7], &[]);
        check(r#"["=",4]"#, &[4], &[0, 5]);
        check(r#"["mod",3,2]"#, &[2, 5, -1], &[3, 4, -2]);
        for (big, rest) in [("18446744073709551616", 1), ("-18446744073709551616", 2)] {
            assert!(Predicate::Modulo(3, rest).matches(&Value::BigInt(big.into())), "{big}");
        }
        assert!(Predicate::Modulo(7, 3).matches(&Value::Float(1e19)));
        assert!(!Predicate::Modulo(1, 0).matches(&Value::Float(1.5)));
        for nonsense in [
            r#""false""#,
            r#"["="]"#,
            r#"["mod",0,0]"#,
            r#"["mod",2]"#,
            r#"["mod",2,-1]"#,
            "[]",
            "7",
        ] {
            assert_eq!(Predicate::of(&Value::from_json(nonsense).unwrap()), None, "{nonsense}");
        }
    }
}
