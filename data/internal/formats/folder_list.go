package formats

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"convoy/data/imagefile"

	"golang.org/x/text/unicode/norm"

	"convoy/internal/system/junkfiles"
	"convoy/internal/text"
)

// folder describes a user's folder without leftovers. layout.go decides what
// the inner folders mean.
type folder struct {
	path    string    // relative to the root, as on disk; "" for the root
	name    string    // in Unicode's composed form, since macOS and Linux encode umlauts differently
	folders []*folder // in bytewise order of their names on disk
	images  []string  // files that are images according to their ending or content, in the same order
	others  []string  // other files
	total   int       // number of images in this folder and all folders inside it
	emptied bool      // all its images are left out
	err     error     // why the folder cannot be listed
}

// These limits stop the search if the user named the wrong folder.
const (
	maxFolders = 1 << 20
	maxDepth   = 32
)

// lister lists a folder and everything inside it.
type lister struct {
	ctx     context.Context
	root    place
	folders int
	files   int
	notes   []string
	advance func(files int)
}

// listFolder lists the folder root with everything inside it, and notes what it
// skipped.
func listFolder(ctx context.Context, root place, advance func(files int)) (*folder, []string, error) {
	l := &lister{ctx: ctx, root: root, advance: advance}
	f, err := l.list("", nil)
	if err == nil {
		err = f.err
	}
	return f, l.notes, err
}

// list lists the folder at path, relative to the root. above holds the outer
// folders.
func (l *lister) list(path string, above []fs.FileInfo) (*folder, error) {
	f := &folder{path: path, name: norm.NFC.String(filepath.Base(path))}
	if l.folders++; l.folders > maxFolders || len(above) > maxDepth {
		return nil, fmt.Errorf("%s holds more than %d folders, or more than %d in one another: name the folder that holds the classes", l.root.path, maxFolders, maxDepth)
	}
	if err := l.ctx.Err(); err != nil {
		return nil, err
	}
	info, err := l.root.Stat(path)
	if err != nil {
		f.err = err
		return f, nil
	}
	if slices.ContainsFunc(above, func(a fs.FileInfo) bool { return sameFile(a, info) }) {
		l.note("%s leads back to a folder around it and is not followed", path)
		return f, nil
	}
	entries, err := l.root.ReadDir(path)
	if err != nil {
		f.err = err
		return f, nil
	}
	reach := l.root.ahead(len(entries), func(i int) string { // the files whose signatures are read
		e := entries[i]
		return text.If(!imagefile.HasEnding(e.Name()) && !junkfiles.Is(e.Name(), e.IsDir()), filepath.Join(path, e.Name()))
	}, headBytes)
	for i, e := range entries {
		reach(i)
		if junkfiles.Is(e.Name(), !e.Type().IsRegular()) {
			continue
		}
		l.advance(1)
		if l.files++; l.files%1024 == 0 {
			if err := affordExamples(l.files, fileBytes); err != nil {
				return nil, err
			}
		}
		if err := l.entry(f, e, append(above, info)); err != nil {
			return nil, err
		}
	}
	f.total += len(f.images)
	f.joinPartitions()
	return f, nil
}

// entry adds the directory entry e to the folder f.
func (l *lister) entry(f *folder, e fs.DirEntry, above []fs.FileInfo) error {
	path := filepath.Join(f.path, e.Name())
	mode := e.Type()
	if mode&(fs.ModeSymlink|fs.ModeIrregular) != 0 { // a link, or one of Windows' reparse points
		info, err := l.root.Stat(path)
		switch {
		case err == nil:
			mode = info.Mode()
		case imagefile.HasEnding(e.Name()):
			mode = 0 // an image that cannot be read
		default:
			l.note("the link %s leads nowhere and is not used: what it names may be on a disk that is not there", path)
			return nil
		}
	}
	switch {
	case mode.IsDir():
		inner, err := l.list(path, above)
		if err != nil {
			return err
		}
		f.folders = append(f.folders, inner)
		f.total += inner.total
	case !mode.IsRegular():
		l.note("%s is a pipe, a socket or a device, not a file, and is not used", path)
	case imagefile.HasEnding(e.Name()) || imagefile.HasSignature(l.root.Open, path):
		f.images = append(f.images, e.Name())
	default:
		f.others = append(f.others, e.Name())
	}
	return nil
}

func (l *lister) note(format string, args ...any) {
	l.notes = append(l.notes, fmt.Sprintf(format, args...))
}
