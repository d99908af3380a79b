package formats

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"convoy/data/internal/labels"
	"convoy/data/internal/parquet"
)

// checkParquet returns an error if the files that hold images belong to several sets, as the
// configurations of a repository on Hugging Face do.
func (l *labelled) checkParquet() error {
	var sets []string
	for _, t := range l.tables {
		if first := l.tables[0]; (t.content == nil) != (first.content == nil) {
			return fmt.Errorf("%s and %s in %s may both be meant: choose one with --labels, or move the other away", first.path, t.path, l.at.path)
		}
		dir := filepath.Dir(t.path)
		if filepath.Base(dir) == t.name || folderPart(filepath.Base(dir)).split != "" {
			dir = filepath.Dir(dir)
		}
		if dir = l.full(dir); t.content != nil && !slices.Contains(sets, dir) {
			sets = append(sets, dir)
		}
	}
	if len(sets) > 1 && l.o.Table.Path == "" {
		return fmt.Errorf("%s holds several data sets: name the folder of one of them: %s", l.at.path, firstOf(sets))
	}
	return nil
}

// missingShards returns notes about the splits of which only some files are read.
func (l *labelled) missingShards() (notes []string) {
	counts := map[string]int{}
	for _, t := range l.tables {
		counts[t.name]++
	}
	for _, t := range l.tables {
		stem, _ := endingOf(t.path)
		if m := shardName.FindStringSubmatch(stem); m != nil {
			if all, err := strconv.Atoi(m[1]); err == nil && counts[t.name] > 0 && counts[t.name] < all {
				notes = append(notes, fmt.Sprintf("only %d of the %d files such as %s are read", counts[t.name], all, t.path))
			}
		}
		delete(counts, t.name)
	}
	return notes
}

// spoolImages copies the examples' images out of the Parquet files, because a compressed page cannot
// be read in parts. Each gets the name FILE#ROW, with its own name behind that if it has one.
func (l *labelled) spoolImages(ctx context.Context, s *listing, examples []labels.Row) error {
	to := newBulk(ctx, l.o.Options)
	l.at.tree.opened = append(l.at.tree.opened, to)
	files, next := spooled{}, 0
	for i, t := range l.tables {
		isNext := func() bool { return next < len(examples) && examples[next].Table == i }
		if !isNext() {
			continue
		}
		err := to.Room(t.content.Size())
		if err == nil {
			err = parquet.Images(ctx, t.content, t.Files, func(row int, image []byte) (err error) {
				if isNext() && examples[next].Index == row {
					s.files[next].path = t.imageName(row)
					files[s.files[next].path], err = to.Keep(bytes.NewReader(image))
					next++
				}
				return err
			})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", l.full(t.path), err)
		}
	}
	s.from = files
	return nil
}

func (t *labelTable) imageName(row int) string {
	name := fmt.Sprintf("%s#%d", t.path, t.Lines[row])
	if own := path.Base(tidy(t.Files.Cell(row))); path.Ext(own) != "" && own != "." {
		name += fmt.Sprintf("-%.200s", own)
	}
	return name
}

// spooled is an fs.FS of the files in a spool.
type spooled map[string]*io.SectionReader

func (s spooled) Open(name string) (fs.File, error) {
	content := s[name]
	if content == nil {
		return nil, fs.ErrNotExist
	}
	return spooledFile{io.NewSectionReader(content, 0, content.Size()), name}, nil
}

// spooledFile is its own fs.FileInfo.
type spooledFile struct {
	*io.SectionReader
	name string
}

func (f spooledFile) Stat() (fs.FileInfo, error) { return f, nil }
func (f spooledFile) Close() error               { return nil }
func (f spooledFile) Name() string               { return f.name }
func (f spooledFile) Mode() fs.FileMode          { return 0o444 }
func (f spooledFile) ModTime() time.Time         { return time.Time{} }
func (f spooledFile) IsDir() bool                { return false }
func (f spooledFile) Sys() any                   { return nil }
