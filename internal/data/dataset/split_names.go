package dataset

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

// These are the splits that the names of files and folders can mean.
const (
	Train = "train"
	Test  = "test"
	Val   = "val"
)

// splitWords lists the words for each split in folders' names.
var splitWords = map[string][]string{
	Train: {"train", "training", "trn"},
	Test:  {"test", "tests", "testing", "tst", "eval", "evaluation", "holdout", "heldout", "unseen"},
	Val:   {"val", "valid", "validation", "validate", "validating", "dev", "development"},
}

// besideSplitWords lists the words that may be attached to one of the
// splitWords.
var besideSplitWords = []string{"set", "sets", "data", "dataset", "images", "image", "imgs", "img", "pictures", "photos", "split", "folder", "dir", "examples", "samples"}

// SplitOf returns the split that a folder's name means, or "". rank is 0 for
// the split's own name, 1 for another word for it or other case, and 2 for a
// word inside a longer name, such as seg_train or TestSet.
func SplitOf(name string) (split string, rank int) {
	if splitWords[name] != nil {
		return name, 0
	}
	words := WordsOf(name)
	for split, list := range splitWords {
		if len(words) == 1 && slices.Contains(list, words[0]) {
			return split, 1
		}
	}
	found := ""
	for _, word := range words {
		s := SplitOfWord(word)
		if s != "" && found != "" && s != found {
			return "", 0 // such as train_test
		}
		found = cmp.Or(found, s)
	}
	return found, 2
}

// SplitOfWord returns the split that a word means. It also recognises words
// with an attachment, such as trainset.
func SplitOfWord(word string) string {
	for split, list := range splitWords {
		for _, w := range list {
			rest, found := strings.CutPrefix(word, w)
			if found && (rest == "" || slices.Contains(besideSplitWords, rest)) {
				return split
			}
		}
	}
	return ""
}

// WordsOf splits a name at all characters other than letters, and before a
// capital letter that follows a small one. It treats held-out and hold-out as
// one word.
func WordsOf(name string) []string {
	var spaced strings.Builder
	before := ' '
	for _, r := range name {
		switch {
		case !unicode.IsLetter(r):
			r = ' '
		case unicode.IsUpper(r) && unicode.IsLower(before):
			spaced.WriteByte(' ')
		}
		spaced.WriteRune(r)
		before = r
	}
	text := strings.Join(strings.Fields(strings.ToLower(spaced.String())), " ")
	for _, out := range []string{"held out", "hold out"} {
		text = strings.ReplaceAll(text, out, strings.ReplaceAll(out, " ", ""))
	}
	return strings.Fields(text)
}

// WithoutVal says why validation examples are not read with Options.NoVal.
const WithoutVal = "the job has no validation split; --validation auto gives it this one"
