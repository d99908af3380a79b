package rules

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/decode"
	"convoy/internal/data/labels"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// A row that has only a file's name may mean several images, such as a photo and its mask. Then the
// table gives no labels until the user has said which of them are meant.

// whichNamesake asks which of several images of one name is meant. A choice leaves out all images that
// differ from it as the others do: in a folder, or in the ending.
func (v *inventory) whichNamesake(t *labelTable, question string, paths []string) error {
	d, named := &reading.Ambiguity{Question: question}, len(t.Lines)*len(paths)
	if len(paths) > mostChoices {
		paths = nil
	}
	for i, path := range paths {
		own := setOf(strings.Split(tree.Slashed(path), "/"))
		patterns := lists.Map(slices.Delete(slices.Clone(paths), i, i+1), func(other string) string {
			if name := lists.Find(strings.Split(tree.Slashed(filepath.Dir(other)), "/"), func(name string) bool { return !own[name] && name != "." }); name != "" {
				if stem := strings.TrimRight(name, "0123456789"); stem != name && !strings.Contains("/"+tree.Slashed(path), "/"+stem) {
					return "**/" + tree.Literal(stem) + "[0-9]*/*" // all parts of the copy
				}
				return "**/" + tree.Literal(name)
			} else if ending := filepath.Ext(other); ending != filepath.Ext(path) && ending != "" {
				return "*" + tree.Literal(ending)
			}
			return tree.Exactly(filepath.Dir(other)) + "/*" + tree.Literal(filepath.Ext(other))
		})
		d.Choices = append(d.Choices, reading.Choice{Meaning: "the rows mean files such as " + path, Add: tree.Excluding(strings.Join(slices.Compact(patterns), ","))})
	}
	sameViews := len(t.Lines) > mostChoices && nearlyAll(named, v.top.Total) && nearlyAll(v.top.Total, named)
	if sameViews && t.dividing(t.Files) != nil {
		all := labels.Choice("each row means all images of its name", job.Table{Path: t.flag(), FileColumn: t.Files.Flag()}, false)
		all.Add.GroupPattern = `([^/]+)\.\w+$`
		d.Choices = append(d.Choices, all)
	}
	if d.Choices == nil {
		return errors.New(question)
	}
	return d
}

// declaresLabels reports whether the name or a heading of t says that it has labels.
func (t *surveyed) declaresLabels() bool {
	return isNamedLikeLabels(t.path) || t.Table.Table != nil && slices.ContainsFunc(t.Columns, labels.Declares)
}

// namesakes asks which images are meant by a table of labels whose rows name several. It returns nil
// if there is no such table.
func (e *evidence) namesakes() *reading.Ambiguity {
	t := lists.Find(e.surveyed, func(t *surveyed) bool { return t.alike != nil && !minor(t.unclear, len(t.Lines)) && t.declaresLabels() })
	if t == nil || e.sourceChosen() {
		return nil
	}
	question := t.path + " may hold the labels, but its rows each name several images, such as " + few(t.alike)
	ambiguity, _ := errors.AsType[*reading.Ambiguity](e.whichNamesake(t.labelTable, question, t.alike))
	return ambiguity
}

func (e *evidence) suspectNamesakes(_ context.Context, s *listing) *reading.Ambiguity {
	if len(s.tables) > 0 {
		return e.suspectOuterNamesakes(s)
	}
	d := e.namesakes()
	if d != nil {
		d.Choices = append(d.Choices, assume(foldersAreClasses))
	}
	return d
}

// suspectOuterNamesakes looks at a table in one folder whose rows have found images in another, although
// the folder around both has images of these names too. Recorded runs depend on that choice, so it stays.
func (e *evidence) suspectOuterNamesakes(s *listing) *reading.Ambiguity {
	t := s.tables[0]
	own := filepath.FromSlash(t.folder())
	if t.content != nil || e.top == nil || own == "." || e.at.Tree.Excluded.Complete || t.Files.Count(hasFolder) > 0 {
		return nil
	}
	around, examples := filepath.Dir(own), s.view()
	outer := func(path string) string { return filepath.Join(around, filepath.Base(path)) }
	unused := setOf(lists.Where(slices.Collect(e.top.ImagePaths()), func(path string) bool { _, used := examples[path]; return !used }))
	passed := lists.Where(s.Files, func(f decode.File) bool { return filepath.Dir(f.Path) != own && unused[outer(f.Path)] })
	if minor(len(passed), len(s.Files)) {
		return nil
	}
	return &reading.Ambiguity{
		Question: fmt.Sprintf("the rows of %s may also mean images such as %s; if they do, write ../ before each name", t.path, outer(passed[0].Path)),
		Choices:  []reading.Choice{assume(reading.Choice{Meaning: "they mean files such as " + passed[0].Path, Add: tree.Excluding(job.TableNone)})},
	}
}

func hasFolder(cell string) bool { return strings.ContainsAny(cell, `/\`) }
