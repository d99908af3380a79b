package formats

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

// splitOf returns the split that a folder's name means, or "". rank is 0 for
// the split's own name, 1 for another word for it or other case, and 2 for a
// word inside a longer name, such as seg_train or TestSet.
func splitOf(name string) (split string, rank int) {
	if splitWords[name] != nil {
		return name, 0
	}
	words := wordsOf(name)
	for split, list := range splitWords {
		if len(words) == 1 && slices.Contains(list, words[0]) {
			return split, 1
		}
	}
	found := ""
	for _, word := range words {
		s := splitOfWord(word)
		if s != "" && found != "" && s != found {
			return "", 0 // such as train_test
		}
		found = cmp.Or(found, s)
	}
	return found, 2
}

// splitOfWord returns the split that a word means. It also recognises words
// with an attachment, such as trainset.
func splitOfWord(word string) string {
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

// wordsOf splits a name at all characters other than letters, and before a
// capital letter that follows a small one. It treats held-out and hold-out as
// one word.
func wordsOf(name string) []string {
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

// Folders with these names are not classes. They hold the images of all
// classes, or markings that were drawn on images.
var (
	imageWords   = []string{"image", "images", "img", "imgs", "picture", "pictures", "photo", "photos", "jpegimages", "data", "original", "originals", "raw"}
	markingWords = []string{"mask", "masks", "label", "labels", "annotation", "annotations", "segmentation", "segmentations", "trimap", "trimaps", "groundtruth", "gt", "bbox", "boxes"}
)

// isCalled reports whether a name consists only of the given words, such as
// Ground_Truth.
func isCalled(name string, words []string) bool {
	parts := wordsOf(name)
	return slices.Contains(words, strings.Join(parts, "")) ||
		len(parts) > 0 && !slices.ContainsFunc(parts, func(p string) bool { return !slices.Contains(words, p) })
}

// withoutVal says why validation examples are not read with Options.NoVal.
const withoutVal = "the job has no validation split; --validation auto gives it this one"
