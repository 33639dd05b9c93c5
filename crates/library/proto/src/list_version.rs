//! The value of a memory's `:voters`: a number that grows with each step of a change, and the lists that decide.
//!
//! `lists` is always a caller's configuration as a text: the sorted names, as `d,e,f`, or with former voters as
//! `a,b,c>d,e,f`. A voter can only choose among these lists (protocol.md §11).

/// Far more steps than anybody takes, and few enough to add to.
const NUMBER_LIMIT: u32 = 1_000_000_000;

/// Which of a caller's lists decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ListStage {
    /// `formerVoters`: the change has not begun.
    Former,
    /// A majority of each is needed.
    Both,
    /// `voters`: the change is over, or there is none.
    Present,
}

/// A value of `:voters` that names a caller's own lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ListVersion {
    /// 1 until the first change; each change adds 2.
    pub number: u32,
    /// Which lists decide.
    pub stage: ListStage,
}

/// What a voter's `:voters` is to a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShownList {
    /// The caller's version.
    Same,
    /// One of its lists with a lower number: the voter moves on (rule C3).
    Earlier,
    /// One of its lists with a higher number: the caller follows (rule C2).
    Later(ListVersion),
    /// Anything else.
    Other,
}

impl ListVersion {
    /// With which a process starts.
    #[must_use]
    pub const fn first(has_former: bool) -> Self {
        Self { number: 1, stage: if has_former { ListStage::Former } else { ListStage::Present } }
    }

    /// After the next step of a change.
    #[must_use]
    pub const fn next(self) -> Self {
        let stage =
            if matches!(self.stage, ListStage::Former) { ListStage::Both } else { ListStage::Present };
        Self { number: self.number + 1, stage }
    }

    /// As voters store it: `1 a,b,c`, `2 a,b,c>d,e,f` or `3 d,e,f`.
    #[must_use]
    pub fn text(self, lists: &str) -> String {
        format!("{} {}", self.number, names(self.stage, lists))
    }

    /// `None` unless the text names some of these lists.
    #[must_use]
    pub fn parse(text: &str, lists: &str) -> Option<Self> {
        let (number, shown) = Self::split(text)?;
        let mut stages = [ListStage::Present, ListStage::Former, ListStage::Both].into_iter();
        Some(Self { number, stage: stages.find(|&stage| names(stage, lists) == shown)? })
    }

    /// The number and the lists of anybody's value.
    #[must_use]
    pub fn split(text: &str) -> Option<(u32, &str)> {
        let (digits, lists) = text.split_once(' ')?;
        let number = digits.parse().ok().filter(|&number| number < NUMBER_LIMIT)?;
        matches!(digits.as_bytes(), [b'1'..=b'9', ..]).then_some((number, lists))
    }

    /// What a voter's value is to a caller with this version of these lists.
    #[must_use]
    pub fn compare(self, shown: &str, lists: &str) -> ShownList {
        match Self::parse(shown, lists) {
            Some(theirs) if theirs == self => ShownList::Same,
            Some(theirs) if theirs.number < self.number && !self.would_undo(theirs) => ShownList::Earlier,
            Some(theirs) if theirs.number > self.number => ShownList::Later(theirs),
            Some(_) | None => ShownList::Other,
        }
    }

    /// Whether going from `before` to this version returns to the former list from a change. A higher number alone does
    /// not make that safe: numbers begin again at 1 after all voters have lost their data.
    #[must_use]
    pub fn would_undo(self, before: Self) -> bool {
        self.stage == ListStage::Former && before.stage != ListStage::Former && before.number > 1
    }
}

fn names(stage: ListStage, lists: &str) -> &str {
    match (stage, lists.split_once('>')) {
        (ListStage::Former, Some((former, _))) => former,
        (ListStage::Present, Some((_, present))) => present,
        _ => lists,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LISTS: &str = "a,b,c>d,e,f";

    #[test]
    fn a_change_goes_through_three_values() {
        let first = ListVersion::first(true);
        let versions = [first, first.next(), first.next().next()];
        assert_eq!(versions.map(|version| version.text(LISTS)), ["1 a,b,c", "2 a,b,c>d,e,f", "3 d,e,f"]);
        assert!(versions.iter().all(|&one| ListVersion::parse(&one.text(LISTS), LISTS) == Some(one)));
        assert_eq!(ListVersion::first(false).compare("3 d,e,f", "d,e,f"), ShownList::Later(versions[2]));
    }

    #[test]
    fn only_its_own_lists_and_plain_numbers_are_followed_or_moved() {
        let ours = ListVersion { number: 3, stage: ListStage::Former };
        assert_eq!(ours.compare("1 d,e,f", LISTS), ShownList::Earlier);
        for other in [
            "3 d,e,f",
            "2 d,e,f>a,b,c",
            "2 a,b,c>d,e,f",
            "2 d,e,f",
            "5 a,b",
            "5",
            "",
            "05 d,e,f",
            "+5 d,e,f",
            "0 a,b,c",
            "1000000000 d,e,f",
        ] {
            assert_eq!(ours.compare(other, LISTS), ShownList::Other, "{other}");
        }
    }
}
