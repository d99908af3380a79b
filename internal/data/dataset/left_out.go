package dataset

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"

	"convoy/internal/formats/corrections"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// LeftOut counts the images that are not among a set's examples for one reason. For the reasons of IsPart
// they are examples, and lack a part. Its String is for people, and suits the reasons that are not intended.
type LeftOut struct {
	Reason string `json:"reason"`
	Images int    `json:"images"`
	Where  string `json:"where,omitempty"` // such as "in cat and dog", or "such as 1.jpg"
	// Amendment is the path of a table of labels that only repeats or amends the class folders, or "".
	Amendment string `json:"amendment,omitempty"`
	Bands     int    `json:"bands,omitempty"` // see Loss
	Into      string `json:"into,omitempty"`  // for BesideSplits, the folder of the training classes

	Files    []string `json:"-"` // with slashes, below the set's folder; nil if they are not known
	Imported bool     `json:"-"` // a remedy needs a new import
	// Skipped names the images that --skip-broken has left out, and Listing is a command that lists them, or "".
	Skipped []string `json:"-"`
	Listing string   `json:"-"`
}

// LeftOutSplit stands in the column of splits for such an image, in a run's list of images.
const LeftOutSplit = "left_out"

// LeftOutFiles returns the count of some files, or nothing if there are none.
func LeftOutFiles(reason string, files []string) []LeftOut {
	if len(files) == 0 {
		return nil
	}
	return []LeftOut{{Reason: reason, Images: len(files), Where: placeOf(files), Files: files}}
}

// mostSkippedNamed is the number of skipped images, and of their classes, that a count names.
const mostSkippedNamed = 3

// LeftOutSkipped returns the count of the images that --skip-broken leaves out beside those that it keeps, or
// nothing if there are none. classes describes the classes that lose most of their images.
func LeftOutSkipped(reason string, names []string, kept int, classes []string) []LeftOut {
	if len(names) == 0 {
		return nil
	}
	where := lists.First(lists.Map(names, func(name string) string { return fmt.Sprintf("%.80s", name) }), mostSkippedNamed)
	if len(names) > kept {
		where += fmt.Sprintf("; that is most of the set, and only %d remain", kept)
	}
	if len(classes) > 0 {
		where += "; they include " + lists.First(classes, mostSkippedNamed)
	}
	return []LeftOut{{Reason: reason, Images: len(names), Where: where, Files: slices.Clone(names), Skipped: names}}
}

// LeftOutExcluded returns the count of the images that recorded corrections exclude, without their names, or nothing.
func LeftOutExcluded(corrected string) []LeftOut {
	if _, n := corrections.Count(corrected); n > 0 {
		return []LeftOut{{Reason: Excluded, Images: n}}
	}
	return nil
}

// placeOf names the folders with the most files, or else one of the files.
func placeOf(files []string) string {
	counts := map[string]int{}
	for _, file := range files {
		counts[path.Dir(file)]++
	}
	if len(files) == 1 || counts["."] > 0 {
		return fmt.Sprintf("such as %.80s", files[0])
	}
	folders := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b)) })
	return lists.First(lists.Map(folders, func(folder string) string { return fmt.Sprintf("%d in %.60s", counts[folder], folder) }), 5)
}

// Without returns the count without the files that are used in another way, or nothing if none is left.
func (l LeftOut) Without(used func(file string) bool) []LeftOut {
	if l.Skipped != nil || !slices.ContainsFunc(l.Files, used) {
		return []LeftOut{l}
	}
	rest := LeftOutFiles(l.Reason, slices.DeleteFunc(slices.Clone(l.Files), used))
	for i := range rest {
		rest[i].Amendment, rest[i].Into, rest[i].Imported = l.Amendment, l.Into, l.Imported
	}
	return rest
}

// String says which images are left out, and what to do.
func (l LeftOut) String() string {
	if IsPart(l.Reason) {
		return l.partString()
	}
	words := reasons[l.Reason]
	if l.Amendment != "" {
		flags := reading.Reading{Table: job.Table{Path: job.TableNone}, Layout: job.Layout{Corrections: l.Amendment}}
		words.remedy = "the table only repeats or amends the class folders, so read it as corrections, with `" + flags.String() + "`"
	}
	if l.Into != "" {
		words.remedy = "move them into the class folders in " + l.Into + ", or name them with --exclude if they are copies"
	}
	if l.Listing != "" && l.Images > mostSkippedNamed {
		words.remedy += ", which `" + l.Listing + "` lists"
	}
	return printable.Text(fmt.Sprintf("%s %s%s: %s%s", text.NumberOf(l.Images, "image"), words.fact, text.If(l.Where != "", " ("+l.Where+")"),
		words.remedy, text.If(l.Imported, "; that needs a new import")))
}
