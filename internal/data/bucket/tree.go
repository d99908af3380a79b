package bucket

import (
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"convoy/internal/system/objects"
)

// node is a file or a folder, and its fs.FileInfo. Only content changes once its tree is built.
type node struct {
	name    string
	object  *objects.Object  // of a file
	entries map[string]*node // of a folder

	lock    sync.Mutex
	content *io.SectionReader // of a large file that was opened
}

func (n *node) Name() string       { return n.name }
func (n *node) IsDir() bool        { return n.object == nil }
func (n *node) ModTime() time.Time { return time.Time{} }
func (n *node) Sys() any           { return n.object }

func (n *node) Size() int64 {
	if n.IsDir() {
		return 0
	}
	return n.object.Size
}

func (n *node) Mode() fs.FileMode {
	if n.IsDir() {
		return fs.ModeDir | 0o555
	}
	return 0o444
}

// below returns the node at a path with slashes, or nil. n may be nil.
func (n *node) below(path string) *node {
	for name := range strings.SplitSeq(path, "/") {
		if name != "" && n != nil {
			n = n.entries[name]
		}
	}
	return n
}

// treeOf arranges the objects below a prefix as a copy to a disk would: // and /./ separate like /.
// It returns the addresses of those that have no place there. The server's order has no effect.
func treeOf(name, prefix string, all []objects.Object) (top *node, unused []string) {
	slices.SortFunc(all, func(a, b objects.Object) int { return strings.Compare(a.Key, b.Key) })
	top = &node{name: name, entries: map[string]*node{}}
	leaveOut := func(o *objects.Object) {
		if o.Size > 0 { // an empty object only marks a folder
			unused = append(unused, o.Address.String())
		}
	}
	for i := range all {
		o := &all[i]
		key := strings.TrimPrefix(o.Key, prefix)
		key, marker := strings.CutSuffix(key, "_$folder$") // Hadoop's
		folders := strings.Split(key, "/")
		if slices.Contains(folders, "..") {
			leaveOut(o)
			continue
		}
		name := ""
		if last := len(folders) - 1; !marker {
			folders, name = folders[:last], folders[last]
		}
		at := top
		for _, folder := range folders {
			if folder == "" || folder == "." {
				continue
			}
			if old := at.entries[folder]; old == nil || !old.IsDir() {
				if old != nil {
					leaveOut(old.object)
				}
				at.entries[folder] = &node{name: folder, entries: map[string]*node{}}
			}
			at = at.entries[folder]
		}
		if name == "" || name == "." || at.entries[name] != nil {
			leaveOut(o)
			continue
		}
		at.entries[name] = &node{name: name, object: o}
	}
	return top, unused
}
