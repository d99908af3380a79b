package rules

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job"
)

// A column joins rows to files only if no other plausible column joins them differently.

// fileHeadings lists the keys of the headings of files, the surest first.
var fileHeadings = [][]string{
	{"filename", "file", "filepath", "path", "imagepath", "imgpath", "imagefile", "imagefilename", "imagename", "imgname", "fname", "filenames", "files"},
	{"image", "img", "images", "picture", "photo", "imageid", "imgid", "imageindex", "fileid"},
	{"id", "name", "idcode"},
}

// These are results of headingRank.
const (
	headedAnyName    = 2 // the last of fileHeadings
	headedRowNumbers = 4
)

// headingRank returns the index into fileHeadings, or a greater number.
func headingRank(heading string) int {
	key := sheet.Key(heading)
	if key == "" || key == "unnamed" || key == "index" {
		return headedRowNumbers
	}
	for rank, keys := range fileHeadings {
		if slices.Contains(keys, key) {
			return rank
		}
	}
	return len(fileHeadings)
}

func byHeading(a, b *sheet.Column) int { return headingRank(a.Heading) - headingRank(b.Heading) }

// preferring returns the elements of which something is true, or all if there are none.
func preferring[T any](all []T, is func(T) bool) []T {
	if len(all) < 2 || !slices.ContainsFunc(all, is) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(e T) bool { return !is(e) })
}

// headsCompanions reports whether a heading says that its images belong to those of another column.
func headsCompanions(c *sheet.Column) bool {
	return markingWords.occurIn(c.Heading) || vocabulary("seg depth thumb thumbnail overlay").occurIn(c.Heading)
}

// join describes how a sample of a column's cells names images.
type join struct {
	*sheet.Column
	named, sure, markings int // distinct cells that name some image, only one, and a mask
	paths, numbers        bool
}

// sampledCells is the number of a column's cells that show whether it names images.
const sampledCells = 1000

func (x *imageIndex) joinOf(c *sheet.Column) join {
	j, step, endings := join{Column: c, numbers: true}, 1+len(c.Values)/sampledCells, 0
	for i := 1; i < len(c.Values); i += step {
		cell := c.Values[i]
		j.numbers = j.numbers && (sheet.IsNumber(cell) || sheet.IsNull(cell))
		if imagefile.HasEnding(pathIn(cell)) {
			endings += step * c.Counts[i]
		}
		found := x.meant(cell)
		if len(found) == 0 {
			continue
		}
		j.named += step
		if len(found) == 1 {
			j.sure += step
			if x.images[found[0]].marking {
				j.markings += step
			}
		}
	}
	j.paths = 2*endings > len(c.Cells)
	return j
}

// rivals reports whether j is as plausible as the best join. Numbers name files by accident.
func (j join) rivals(best join) bool {
	if !j.numbers || byHeading(j.Column, best.Column) == 0 && best.numbers {
		return true
	}
	rank := headingRank(j.Heading)
	return best.numbers && rank != headedRowNumbers && 10*j.named >= 9*best.named &&
		(headingRank(best.Heading) >= headedAnyName || rank < headedAnyName)
}

// agree reports whether two columns can mean the same image in every row.
func (x *imageIndex) agree(a, b *sheet.Column) bool {
	for row := 0; row < len(a.Cells); row += 1 + len(a.Cells)/sampledCells {
		first, second := x.meant(a.Cell(row)), x.meant(b.Cell(row))
		shared := slices.ContainsFunc(first, func(i int) bool { _, found := slices.BinarySearch(second, i); return found })
		if len(first) > 0 && len(second) > 0 && !shared {
			return false
		}
	}
	return true
}

// fileColumn returns the column that names the images, or nil.
func (l *labelled) fileColumn(t *labelTable) (*sheet.Column, error) {
	if want := l.o.Table.FileColumn; want != "" {
		c, err := t.Find(want)
		if err != nil && strings.Contains(want, ",") {
			if t.fileColumns, err = labels.Find(t.Table.Table, want); err == nil {
				c = t.fileColumns[0]
			}
		}
		if err != nil && len(l.tables) == 0 && (t.split != "" || l.isNamed(t.path)) {
			return nil, fmt.Errorf("--file-column: %w", err)
		}
		return c, nil
	}
	columns := lists.Where(l.besideTargets(t), func(c *sheet.Column) bool {
		mayName := !c.Named && (!labels.IsHeading(c.Heading) || most(c.Count(imagefile.HasEnding), len(c.Cells)))
		return mayName && (l.o.Recorded || !l.index.numbersFolders(c))
	})
	slices.SortStableFunc(columns, byHeading)
	all, most := lists.Map(columns, l.index.joinOf), 0
	for _, j := range all {
		most = max(most, j.named)
	}
	paths := lists.Find(all, func(j join) bool { return j.paths && !headsCompanions(j.Column) }).Column
	if most == 0 && t.split == dataset.Test {
		return nil, nil
	} else if most == 0 { // the error then says that the files are missing
		return paths, nil
	}
	joins := slices.Clone(all)
	// Labels such as 1 and 2 may name images too, but fewer. So do paths if an image has several rows.
	found := slices.DeleteFunc(all, func(j join) bool {
		return 2*j.named <= most && (!j.paths || 2*j.named < len(j.Values) || headingRank(j.Heading) > headedAnyName)
	})
	found = preferring(found, func(j join) bool { return !headsCompanions(j.Column) && 10*j.markings < 9*j.named })
	if !slices.ContainsFunc(found, func(j join) bool { return j.numbers && j.named == most }) {
		found = preferring(found, func(j join) bool { return 2*j.named > most })
	}
	best := preferring(preferring(found, func(j join) bool { return j.paths }), func(j join) bool { return !j.numbers })[0]
	rivals := []*sheet.Column{best.Column}
	for _, j := range found {
		switch {
		case j.Column == rivals[0]:
		case !l.index.agree(j.Column, best.Column):
			if j.rivals(best) {
				rivals = append(rivals, j.Column)
			}
		case best.sure < best.named && j.sure > best.sure: // it has the folders too
			best = j
		}
	}
	rivals[0] = best.Column
	if paths != nil && best.numbers && headingRank(best.Heading) >= headedAnyName && !slices.Contains(rivals, paths) { // it may number the rows
		rivals = append(rivals, paths)
	}
	together := l.index.sideBySide(t, best, joins)
	if len(rivals) == 1 && together != "" {
		t.fileDoubt = whichFileColumn(rivals, together)
	}
	return onlyFileColumn(rivals, together)
}

// sideBySide returns the value of --file-column that names all columns with other files than the best one, as
// those of the left and the right eye. It returns "" if there are none.
func (x *imageIndex) sideBySide(t *labelTable, best join, all []join) string {
	columns := labels.Columns{best.Column}
	for _, j := range all {
		cells, distinct := j.Size()
		files := most(j.Count(imagefile.HasEnding), cells) || !j.numbers && !best.paths
		isMask := headsCompanions(j.Column) || most(j.markings, j.named)
		repeats := func(c *sheet.Column) bool { return x.agree(c, j.Column) }
		if files && most(j.sure, distinct) && !isMask && !slices.ContainsFunc(columns, repeats) {
			columns = append(columns, j.Column)
		}
	}
	slices.SortFunc(columns, func(a, b *sheet.Column) int { return a.Number - b.Number })
	return text.If(len(columns) > 1, columns.Flag(t.Table.Table, 48))
}

// onlyFileColumn returns an ambiguity if there are several columns. The first is the likeliest.
func onlyFileColumn(found []*sheet.Column, together string) (*sheet.Column, error) {
	if len(found) == 1 {
		return found[0], nil
	}
	return nil, whichFileColumn(found, together)
}

// whichFileColumn asks for the column of files. together is the result of sideBySide.
func whichFileColumn(found []*sheet.Column, together string) *reading.Ambiguity {
	ambiguity := labels.Ambiguity("several columns name images")
	add := func(meaning, values, flag string) {
		c := labels.Choice(meaning, job.Table{FileColumn: flag}, flag == found[0].Flag())
		c.Topic, c.Values = "Which columns name the images?", values
		ambiguity.Choices = append(ambiguity.Choices, c)
	}
	if together != "" {
		add("a row labels all of its images", "all images of a row", together)
	}
	for _, c := range found {
		add("the images are in the column "+c.String(), "such as "+platform.Quote(fmt.Sprintf("%.60s", path.Base(tidy(c.Values[min(1, len(c.Values)-1)])))), c.Flag())
	}
	padded := func(c *sheet.Column) bool {
		return c.Count(func(cell string) bool { return len(cell) > 1 && cell[0] == '0' }) > 0
	}
	ambiguity.Stops = !padded(found[0]) && found[0].Count(sheet.IsNumber) > 0 && slices.ContainsFunc(found, padded) // no row is numbered 007
	return ambiguity
}

// folderColumn returns the column that says in which folder each file is, if names repeat among the
// folders and the columns that could say so agree. Otherwise it returns nil.
func (x *imageIndex) folderColumn(t *labelTable) (best *sheet.Column) {
	repeat := false
	for row := 0; row < len(t.Lines) && !repeat; row += 1 + len(t.Lines)/sampledCells {
		found, _ := x.find(x.nameIn(t.Files.Cell(row)), t, t.splitAt(row))
		repeat = len(found) > 1
	}
	if !repeat {
		return nil
	}
	var chosen []int
	for _, c := range t.Columns {
		var images []int
		for row := range t.Lines {
			found := x.inFolder(t, row, c)
			if len(found) == 1 {
				images = append(images, found[0])
			} else if x.has(t.Files.Cell(row)) {
				images = nil
				break
			}
		}
		distinct := func(list []int) int { return len(slices.Compact(slices.Sorted(slices.Values(list)))) }
		switch {
		case images == nil:
		case distinct(images) > distinct(chosen):
			best, chosen = c, images
		case distinct(images) == distinct(chosen) && !slices.Equal(images, chosen):
			best = nil
		}
	}
	return best
}
