package rules

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/labels"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// This file reads a regression target from the images' paths: 15/a.png, or 3.7_a.png with --label-pattern.
// --target-column then only names the target.

// numberedFolders returns the flags of the folders that --target-column must mean, because the set has no table.
func (v *inventory) numberedFolders(ctx context.Context) (_ reading.Reading, found bool) {
	if v.o.Table.TargetColumn == "" || v.sourceChosen() {
		return reading.Reading{}, false
	}
	e, flags := v.surveyAgain(ctx), foldersAreClasses.Add
	if e.top == nil || len(e.surveyed) > 0 || e.hasWorkbooks || v.with(flags).o.NamesColumns() {
		return reading.Reading{}, false
	}
	_, err := e.listNumberedFolders()
	return flags, err == nil
}

// readPathTargets lists the images whose paths have a number where the flags say.
func (v *inventory) readPathTargets() (s *listing, err error) {
	name := v.o.Table.TargetColumn
	if strings.Contains(name, ",") {
		return nil, fmt.Errorf("--target-column %s: a path gives only one number: name one target, or put the numbers into a table", name)
	} else if err := dataset.CheckTargetNames([]string{name}); err != nil {
		return nil, fmt.Errorf("--target-column: %w", err)
	}
	if pattern := v.o.Layout.LabelPattern; pattern != "" {
		s, err = v.listByPattern(pattern)
	} else {
		s, err = v.listNumberedFolders()
	}
	if err != nil {
		return nil, err
	}
	return s, s.classesToTarget(name, labels.MissingCodesOf(v.o.Table.Unlabelled))
}

// listNumberedFolders labels each image by the outermost folder whose name is a number. The folders around all
// images, such as a year, count only if the image lies in no other.
func (v *inventory) listNumberedFolders() (*listing, error) {
	all := &listing{}
	for image := range v.top.ImagePaths() {
		all.Files = append(all.Files, decode.File{Path: image})
	}
	around := all.around()
	s, others := v.listByPaths(func(image string) string {
		folders := strings.Split(path.Dir(image[len(around):]), "/")
		if folders[0] == "." {
			folders[0] = path.Base(tree.Slashed(around))
		}
		return lists.Find(folders, isNumeral)
	})
	mayHaveLabel := lists.Where(others, func(image string) bool { return !isHeldOut(folderPart(path.Dir(tree.Slashed(image))).split) })
	if !most(len(s.Files), len(s.Files)+len(mayHaveLabel)) {
		return nil, fmt.Errorf("--target-column needs a table, or folders whose names are numbers such as 12.5, and %s has images such as %s: "+
			"name the table with --labels, or the part of the file names with --label-pattern", v.at.Path, cmp.Or(append(mayHaveLabel, others...)...))
	}
	if n := len(others); n > 0 {
		s.Notes.Add(notice.Notef(dataset.NoLabel, "%s outside the folders that are named by numbers %s not used, such as %s", text.NumberOf(n, "image"), dataset.Plural(n, "is", "are"), others[0]))
	}
	s.labelsFrom = "the numbers in the folder names"
	s.unlabelled = others
	return s, nil
}

// isNumeral reports whether a part of a path is a number, with a decimal point or comma.
func isNumeral(part string) bool {
	_, _, err := target.ParseCells([]string{part, "0,5"}, false)
	if err != nil {
		_, _, err = target.ParseCells([]string{part, "0.5"}, false)
	}
	return err == nil
}

// classesToTarget replaces the classes of s by their values. It leaves out the images whose class is a code for a
// missing value, and sorts the others as a table's examples are sorted.
func (s *listing) classesToTarget(name string, codes labels.MissingCodes) error {
	numerals := lists.Where(s.Classes, func(class string) bool { return !codes.HasText(class) })
	numbers, at, err := target.ParseCells(numerals, false)
	if err != nil {
		_, image := s.Count(func(f *decode.File) bool { return s.Classes[f.Label] == numerals[at] })
		if !isNumeral(numerals[at]) {
			return fmt.Errorf("the path %s gives %.40q for --target-column, which is not a number: put only the number in the parentheses of --label-pattern, or leave such images out with `%s`",
				image, numerals[at], reading.Reading{Table: job.Table{Unlabelled: numerals[at]}})
		}
		return fmt.Errorf("the path %s gives %.40q for --target-column, %w", image, numerals[at], err)
	}
	slices.SortFunc(s.Files, func(a, b decode.File) int { return strings.Compare(a.Name(), b.Name()) })
	var values []target.Value
	var coded []string
	kept := s.Files[:0]
	for _, f := range s.Files {
		if i, found := slices.BinarySearch(numerals, s.Classes[f.Label]); found && !codes.HasNumber(numbers[i]) {
			kept, values = append(kept, f), append(values, target.Value{Numbers: numbers[i : i+1]})
		} else {
			coded = append(coded, f.Path)
		}
	}
	if len(kept) == 0 {
		return fmt.Errorf("every path in %s has a value that --unlabelled declares as missing: name fewer values", s.Root)
	} else if len(coded) > 0 {
		s.Notes.Add(notice.Notef(dataset.NoLabel, "images with a value that --unlabelled declares as missing are left out: %d of %d, such as %s", len(coded), len(s.Files), coded[0]))
	}
	s.Files, s.Classes, s.unlabelled = kept, nil, append(s.unlabelled, coded...)
	s.Targets.Kind, s.Targets.Names = target.Numbers, []string{name}
	s.Relabel(values)
	return nil
}
