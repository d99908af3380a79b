package archive

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"convoy/internal/notice"
)

// builder makes the folders of an archive from its entries.
type builder struct {
	*Opener
	ctx     context.Context
	archive *Archive
	// repeated is the number of entries that replaced another, and firstRepeated one's name.
	repeated      int
	firstRepeated string
}

// maxName is the longest path in bytes, as on Linux.
const maxName = 4096

// cleaned returns an entry's path below the root, or "" for the root. Like unzip, it drops a
// leading / or .., and takes backslashes for the separators of Windows.
func cleaned(name string) string { return path.Clean("/" + slashed(name))[1:] }

func slashed(name string) string { return strings.ReplaceAll(name, `\`, "/") }

// add puts n at a path. A later file replaces an earlier one, as when they are unpacked.
func (b *builder) add(name string, n *node) error {
	if err := b.ctx.Err(); err != nil {
		return refusal{err}
	}
	if len(name) > maxName {
		return refusal{fmt.Errorf("the name %.80q has more than %d bytes: %s", name, maxName, unpackIt)}
	}
	if strings.HasSuffix(slashed(name), "/") {
		n = newFolder("", nil)
	}
	if name = cleaned(name); name == "" {
		return nil
	}
	folder, err := b.folderAt(path.Dir(name))
	if err != nil {
		return err
	}
	n.name, n.parent = path.Base(name), folder
	switch old := folder.inner[n.name]; {
	case old == nil:
	case old.IsDir() != n.IsDir():
		return bothKinds(name)
	case old.IsDir():
		return nil
	default:
		b.repeated, b.firstRepeated = b.repeated+1, cmp.Or(b.firstRepeated, name)
	}
	folder.inner[n.name] = n
	return nil
}

// folderAt returns a folder. It makes those that have no entry of their own.
func (b *builder) folderAt(name string) (*node, error) {
	at := b.archive.root
	if name == "." {
		return at, nil
	}
	for part := range strings.SplitSeq(name, "/") {
		if at.inner[part] == nil {
			if err := b.count(part); err != nil {
				return nil, err
			}
			at.inner[part] = newFolder(part, at)
		}
		if at = at.inner[part]; !at.IsDir() {
			return nil, bothKinds(part)
		}
	}
	return at, nil
}

func bothKinds(name string) error {
	return refusal{fmt.Errorf("has both a file and a folder called %.200q: pack it again without one of them", name)}
}

// addLink adds a symbolic link.
func (b *builder) addLink(name, target string) error {
	if len(target) > maxName {
		target = "" // leads nowhere
	}
	b.memory += int64(len(target))
	return b.add(name, &node{mode: fs.ModeSymlink, target: slashed(target)})
}

func (b *builder) finish() *Archive {
	if b.repeated > 0 {
		b.archive.Notes.Add(notice.Notef("repeated_names", "later files replace %d of the same name, such as %s", b.repeated, b.firstRepeated))
	}
	return b.archive
}
