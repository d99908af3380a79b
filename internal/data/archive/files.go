package archive

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"convoy/internal/notice"
)

// Archive is an fs.FS whose names need not be UTF-8. Its files implement io.ReaderAt. It is
// safe for concurrent use.
type Archive struct {
	Notes notice.List // for the user
	root  *node
}

// node is a file, a folder or a link. It is its own fs.FileInfo.
type node struct {
	name     string
	mode     fs.FileMode // only the type
	size     int64
	modified int64 // of a file, in Unix seconds; 0 if it is unknown
	parent   *node
	inner    map[string]*node // of a folder
	target   string           // of a link
	content  content          // of a file
}

// content is where the bytes of a file are.
type content interface {
	// open suits a file that is read from its start.
	open() (readerAt, error)
	// whole suits a file that is read in any order.
	whole() (*io.SectionReader, error)
}

type readerAt interface {
	io.ReaderAt
	io.Closer
}

func newFolder(name string, parent *node) *node {
	return &node{name: name, mode: fs.ModeDir, parent: parent, inner: map[string]*node{}}
}

func (n *node) Name() string      { return n.name }
func (n *node) Size() int64       { return n.size }
func (n *node) Mode() fs.FileMode { return n.mode }
func (n *node) ModTime() time.Time {
	if n.modified == 0 {
		return time.Time{}
	}
	return time.Unix(n.modified, 0)
}
func (n *node) IsDir() bool { return n.mode.IsDir() }
func (n *node) Sys() any    { return nil }

// SameFile is os.SameFile for the results of an Archive's Stat.
func SameFile(a, b fs.FileInfo) bool {
	n, is := a.(*node)
	return is && b == fs.FileInfo(n)
}

// maxLinks is the number of links that one path may pass, as on Linux.
const maxLinks = 40

var (
	errOutside = errors.New("a link leads out of the archive: pack the files themselves, as `tar -h` does")
	errCircle  = errors.New("its links lead in a circle")
	errNoFile  = errors.New("is not a file")
)

// find follows a path from a folder. links counts the links that it passes.
func (n *node) find(name string, links *int) (at *node, err error) {
	at = n
	for part := range strings.SplitSeq(name, "/") {
		switch part {
		case "", ".":
			continue
		case "..":
			if at = at.parent; at == nil {
				return nil, errOutside
			}
			continue
		}
		switch at = at.inner[part]; {
		case at == nil:
			return nil, fs.ErrNotExist
		case at.mode != fs.ModeSymlink:
			continue
		case at.target == "" || at.target[0] == '/':
			return nil, errOutside
		}
		if *links++; *links > maxLinks {
			return nil, errCircle
		}
		if at, err = at.parent.find(at.target, links); err != nil {
			return nil, err
		}
	}
	return at, nil
}

func (a *Archive) find(op, name string) (*node, error) {
	n, err := a.root.find(name, new(int))
	if err == nil && op == "open" && n.content == nil {
		err = errNoFile
	}
	if err != nil {
		return nil, &fs.PathError{Op: op, Path: name, Err: err}
	}
	return n, nil
}

// Stat describes a file or a folder. It follows links.
func (a *Archive) Stat(name string) (fs.FileInfo, error) {
	n, err := a.find("stat", name)
	if err != nil {
		return nil, err
	}
	return n, nil
}

// ReadDir lists a folder in bytewise order.
func (a *Archive) ReadDir(name string) (entries []fs.DirEntry, err error) {
	n, err := a.find("list", name)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(n.inner)) {
		entries = append(entries, fs.FileInfoToDirEntry(n.inner[name]))
	}
	return entries, nil
}

// Open opens a file, but no folder. It suits files that are read from their start.
func (a *Archive) Open(name string) (fs.File, error) {
	n, err := a.find("open", name)
	if err != nil {
		return nil, err
	}
	r, err := n.content.open()
	if err != nil {
		return nil, err
	}
	return file{io.NewSectionReader(r, 0, n.size), r, n}, nil
}

// Content returns a file that is read in any order. If it is compressed, it goes to the Spool.
func (a *Archive) Content(name string) (*io.SectionReader, error) {
	n, err := a.find("open", name)
	if err != nil {
		return nil, err
	}
	return n.content.whole()
}

type file struct {
	*io.SectionReader
	io.Closer
	info *node
}

func (f file) Stat() (fs.FileInfo, error) { return f.info, nil }
