package corrections

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/text"
)

// MaxApplied is the number of corrections that a job file has room for.
const MaxApplied = 10_000

// A Record has the corrections that have changed a data set. A job file stores its text, so that the
// job gets the same examples after the table has changed. It knows an image only by a hash of its path,
// because everybody who watches a cluster may read job files.
//
// The text has a word for each distinct correction: the escaped labels with Separator between them,
// or "-" for exclusion, then "=" and the hashes in base 64. The word afterSplit may come first.
type Record map[imageHash]Correction

type imageHash [9]byte

func hashOf(file string) imageHash {
	sum := sha256.Sum256([]byte(Key(file)))
	return imageHash(sum[:])
}

const excluded = "-"

// afterSplit begins the text of corrections that were applied after the set was divided into splits and folds.
// Those without it were applied before. Programs that know only the latter order refuse the word.
const afterSplit = "after-split "

// AfterSplit returns the text for corrections that move no image between splits.
func (r Record) AfterSplit() string { return afterSplit + r.String() }

// IsAfterSplit reports whether a text is from Record.AfterSplit.
func IsAfterSplit(recorded string) bool { return strings.HasPrefix(recorded, afterSplit) }

// SameChanges reports whether two texts of records give each image the same labels.
func SameChanges(a, b string) bool {
	return strings.TrimPrefix(a, afterSplit) == strings.TrimPrefix(b, afterSplit)
}

// Of returns the correction of an image, whose path is below the set's folder.
func (r Record) Of(file string) (Correction, bool) {
	c, found := r[hashOf(file)]
	return c, found
}

// Put sets the correction of an image.
func (r Record) Put(file string, c Correction) { r[hashOf(file)] = c }

// String returns the text that ParseRecord reads. Equal records have equal texts.
func (r Record) String() string {
	hashes := map[string][]string{}
	for h, c := range r {
		what := strings.Join(lists.Map(c.Labels, url.QueryEscape), Separator)
		if c.Exclude {
			what = excluded
		} else if what == excluded {
			what = "%2D"
		}
		hashes[what] = append(hashes[what], base64.RawURLEncoding.EncodeToString(h[:]))
	}
	return strings.Join(lists.Map(slices.Sorted(maps.Keys(hashes)), func(what string) string {
		slices.Sort(hashes[what])
		return what + "=" + strings.Join(hashes[what], "")
	}), " ")
}

var errDamaged = errors.New("data.corrected of the job file is not what a run has written: restore it, or remove it and name the table with --corrections")

// ParseRecord reads the result of Record.String or Record.AfterSplit. None is an empty record too.
func ParseRecord(recorded string) (Record, error) {
	r := Record{}
	if recorded == None {
		return r, nil
	}
	for word := range strings.FieldsSeq(strings.TrimPrefix(recorded, afterSplit)) {
		what, encoded, _ := strings.Cut(word, "=")
		hashes, err := base64.RawURLEncoding.DecodeString(encoded)
		if err != nil || len(hashes) == 0 || len(hashes)%len(imageHash{}) != 0 {
			return nil, errDamaged
		}
		c := Correction{Exclude: what == excluded}
		for label := range strings.SplitSeq(what, Separator) {
			if label, err = url.QueryUnescape(label); err != nil {
				return nil, errDamaged
			} else if label != "" && !c.Exclude {
				c.Labels = append(c.Labels, label)
			}
		}
		for h := range slices.Chunk(hashes, len(imageHash{})) {
			r[imageHash(h)] = c
		}
	}
	return r, nil
}

// Count returns how many images the text of a record relabels, and how many it leaves out.
func Count(recorded string) (relabelled, excluded int) {
	r, _ := ParseRecord(recorded) // a damaged one has corrected nothing
	for _, c := range r {
		if c.Exclude {
			excluded++
		}
	}
	return len(r) - excluded, excluded
}

// Summary says in words what Count returns.
func Summary(relabelled, excluded int) string {
	changed := text.If(relabelled > 0, text.NumberOf(relabelled, "image")+" relabelled")
	left := text.If(excluded > 0, text.NumberOf(excluded, "image")+" left out")
	return changed + text.If(changed != "" && left != "", ", ") + left
}
