package rules

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strconv"

	"convoy/internal/data/labels"
	"convoy/internal/data/parquet"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// piece is one of the files of a Parquet table.
type piece struct {
	content *io.SectionReader
	images  map[*sheet.Column]int // for the table's columns of images, their number in this file
}

func (l *labelled) openParquet(ctx context.Context, t *labelTable) error {
	full := l.full(t.path)
	paths, err := l.at.Tree.PiecesOf(full)
	if err != nil {
		return err
	}
	t.Table.Table, t.Hidden, t.Pieces, t.pieces = &sheet.Table{}, true, nil, nil
	splitOfFile := func(path string) string { return partOf(filepath.Base(path)).split }
	bySplit := !slices.ContainsFunc(paths, func(path string) bool { return path == full || splitOfFile(path) == "" })
	for _, path := range paths {
		below, err := filepath.Rel(filepath.Dir(full), path)
		name := filepath.Join(filepath.Dir(t.path), below)
		keys := tree.KeysOf(name)
		if filepath.IsAbs(name) {
			keys = tree.KeysOf(below)
		}
		if bySplit {
			keys = append(keys, sheet.PartitionKey{Heading: "split", Cell: splitOfFile(path)})
		}
		if err = cmp.Or(err, l.addPiece(ctx, t, name, keys)); err != nil {
			return fmt.Errorf("%s%w", text.If(path != full, below+": "), err)
		}
	}
	return t.chooseImages(l.o.Table.FileColumn)
}

// addPiece appends the rows of a file to t.
func (l *labelled) addPiece(ctx context.Context, t *labelTable, name string, keys []sheet.PartitionKey) error {
	content, err := l.at.Tree.Content(l.full(name))
	if err != nil {
		return err
	}
	table, images, err := parquet.Read(ctx, content, keys...)
	if err != nil {
		return err
	}
	t.Pieces = append(t.Pieces, labels.Piece{Name: name, First: len(t.Lines)})
	if len(t.pieces) == 0 {
		t.Table.Table = table
	} else {
		err = t.Append(table)
	}
	p := piece{content, map[*sheet.Column]int{}}
	for _, c := range images {
		p.images[t.Like(c)] = c.Number
	}
	t.pieces = append(t.pieces, p)
	return err
}

// chooseImages finds the column that holds the examples' images, if one does. want is --file-column.
func (t *labelTable) chooseImages(want string) (err error) {
	images := lists.Where(t.Columns, func(c *sheet.Column) bool { return c.Holds == parquet.OneImage })
	slices.SortStableFunc(images, byHeading)
	if c, _ := t.Find(want); c != nil && c.Holds == parquet.ImageLists {
		return errImageLists(c)
	} else if len(images) == 0 {
		return nil
	}
	if want == "" {
		t.Files, err = onlyFileColumn(preferring(images, func(c *sheet.Column) bool { return !headsCompanions(c) }), "")
	} else if t.Files, err = t.Find(want); err != nil {
		err = fmt.Errorf("--file-column: %w", err)
	}
	if slices.Contains(images, t.Files) {
		t.content = t.pieces[0].content
	}
	return err
}

func errImageLists(c *sheet.Column) error {
	return fmt.Errorf("the column %s holds lists of images, and an example is one image: give each image a row, as explode(%q) does in pandas", c, c.Heading)
}

// checkParquet returns an error if the files that hold images belong to several sets, as the
// configurations of a repository on Hugging Face do.
func (l *labelled) checkParquet() error {
	var sets []string
	ambiguity := &reading.Ambiguity{Question: l.at.Path + " holds several data sets"}
	for _, t := range l.tables {
		if first := l.tables[0]; (t.content == nil) != (first.content == nil) {
			return labels.Ambiguity(fmt.Sprintf("%s and %s in %s may both be meant", first.path, t.path, l.at.Path),
				labels.Choice(first.path+" is meant", job.Table{Path: first.path}, false), labels.Choice(t.path+" is meant", job.Table{Path: t.path}, false))
		}
		dir := filepath.Dir(t.path)
		if filepath.Base(dir) == t.name || folderPart(filepath.Base(dir)).split != "" {
			dir = filepath.Dir(dir)
		}
		if t.content != nil && !slices.Contains(sets, dir) {
			files := path.Join(tree.Literal(dir), text.If(dir != filepath.Dir(t.path), "*"), "*"+tree.Literal(filepath.Ext(t.path)))
			sets, ambiguity.Choices = append(sets, dir), append(ambiguity.Choices, labels.Choice(l.full(dir)+" is meant", job.Table{Path: "./" + files}, false))
		}
	}
	if len(sets) > 1 && len(l.named) == 0 {
		portions := portionsOf(sets, func(int) int { return 0 }, exactly)
		if !slices.ContainsFunc(l.tables, func(t *labelTable) bool { return t.split != "" }) && len(portions) > 1 {
			ambiguity.Choices = append(splitChoices(portions, byNeed, reading.Reading{}), ambiguity.Choices...)
		}
		ambiguity.Choices = append(ambiguity.Choices, labels.Choice("they are parts of one set", job.Table{Path: "*" + filepath.Ext(l.tables[0].path)}, false))
		return ambiguity
	}
	return nil
}

// missingShards returns notes about the splits of which only some files are read.
func (l *labelled) missingShards() (notes notice.List) {
	counts := map[string]int{}
	for _, t := range l.tables {
		counts[t.name]++
	}
	for _, t := range l.tables {
		stem, _ := endingOf(t.path)
		if m := shardName.FindStringSubmatch(stem); m != nil {
			if all, err := strconv.Atoi(m[1]); err == nil && counts[t.name] > 0 && counts[t.name] < all {
				notes = append(notes, notice.Notef("missing_shards", "only %d of the %d files such as %s are read", counts[t.name], all, t.path))
			}
		}
		delete(counts, t.name)
	}
	return notes
}

// spoolImages copies the examples' images out of the Parquet files, because a compressed page cannot
// be read in parts. Each gets the name FILE#ROW, with its own name behind that if it has one.
func (l *labelled) spoolImages(ctx context.Context, files tree.Made, examples []labels.Row) error {
	to := tree.NewSpool(ctx, l.o.Options)
	l.at.Tree.Opened = append(l.at.Tree.Opened, to)
	for _, e := range examples {
		files[l.tables[e.Table].images[e.Index]] = nil
	}
	for i, t := range l.tables {
		if _, used := slices.BinarySearchFunc(examples, i, func(e labels.Row, i int) int { return e.Table - i }); !used {
			continue
		}
		for k, p := range t.pieces {
			err := to.Room(p.content.Size())
			if column := p.images[t.Files]; err == nil && column > 0 {
				err = parquet.Images(ctx, p.content, column, func(row int, image []byte) (err error) {
					name := t.imageName(t.Pieces[k].First + row)
					if _, wanted := files[name]; wanted {
						files[name], err = to.Keep(bytes.NewReader(image))
					}
					return err
				})
			}
			if err != nil {
				return fmt.Errorf("%s: %w", l.full(t.Pieces[k].Name), err)
			}
		}
	}
	return nil
}

func (t *labelTable) imageName(row int) string {
	return RowName(t.FileOf(row), int(t.Lines[row]), t.Files.Cell(row))
}

// RowName returns the name of the image in a file's row. given is its own name there, or "".
func RowName(file string, number int, given string) string {
	name := fmt.Sprintf("%s#%d", file, number)
	if own := path.Base(tidy(given)); path.Ext(own) != "" && own != "." {
		name += fmt.Sprintf("-%.200s", own)
	}
	return name
}
