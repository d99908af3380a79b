// Package search lists the images that a command is given, on the disk or in S3. It walks as
// data.Images does. Beyond that it describes each file without reading it, so that a command can
// skip the files that it has results for, or that another task reads.
package search

import (
	"context"
	"fmt"
	"image"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"convoy/internal/data/bucket"
	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/formats"
)

// Image is one place in the order of a walk. One of Path, Content, Pixels and Err is set.
type Image struct {
	Name    string      // as in data.Image, or an s3:// address
	Prefix  string      // the start of Name that depends on how the user has spelled a path
	Path    string      // of a file that has not been read; after Inputs.Download it is on the disk
	Content []byte      // an image file from a container or from S3
	Pixels  image.Image // from an array, a table or an imported set
	Err     error       // why a folder or a container cannot be read, which names it

	Modified time.Time // of a file, also in an archive or in S3; zero for a row
	Version  Version
}

// Key returns the rest of the name after Prefix. Images below different paths may have the same key.
func (m Image) Key() string { return m.Name[len(m.Prefix):] }

// Inputs are the images at some paths and s3:// addresses. They are safe for concurrent use.
type Inputs struct {
	walk  formats.Walk
	paths []string

	listed         folderSizes      // by List
	containerBytes map[string]int64 // by List
	vanished       atomic.Pointer[error]
}

// Open makes no request yet. Close the result after use.
func Open(ctx context.Context, walk formats.Walk, names []string) (*Inputs, error) {
	in := &Inputs{walk: walk, containerBytes: map[string]int64{}}
	for _, name := range names {
		path, err := bucket.Path(name)
		if err != nil {
			return nil, dataset.Escape(err)
		}
		in.paths = append(in.paths, path)
	}
	if slices.Equal(in.paths, names) {
		return in, nil
	}
	in.walk.System = bucket.New(ctx, dataset.SmallBytes(), os.TempDir())
	in.walk.IsImported = func(dir string) bool { // in S3 each question costs a request
		return (!bucket.Has(dir) || slices.Contains(in.paths, dir)) && walk.IsImported(bucket.Shown(dir))
	}
	in.walk.OpenImported = func(dir string) (dataset.Set, error) { return walk.OpenImported(bucket.Shown(dir)) }
	return in, nil
}

// Skip leaves a folder on the disk out of all walks. Call it before the first.
func (in *Inputs) Skip(folder fs.FileInfo) { in.walk.Output = folder }

// Close ends all requests.
func (in *Inputs) Close() error {
	if in.walk.System == nil {
		return nil
	}
	return in.walk.System.Close()
}

// Err returns why a request to S3 has failed, or which files have vanished since List. That ends all
// sequences early, so check it after each.
func (in *Inputs) Err() error {
	if err := in.vanished.Load(); err != nil {
		return *err
	}
	if in.walk.System == nil {
		return nil
	}
	return in.walk.System.Err()
}

// Images walks the paths. It calls note for skipped entries that the user may expect.
func (in *Inputs) Images(ctx context.Context, note func(string)) iter.Seq[Image] {
	return func(yield func(Image) bool) {
		walk, walked := in.walk, folderSizes{}
		walk.Note = func(text string) { note(in.shown(text)) }
		walk.Found = func(_, path string) {
			if !in.shrunk(path) {
				walked.add(path)
			}
		}
		folderID := withLastResult(folderID)
		prefixOf := in.prefixes()
		for found, err := range walk.Images(ctx, in.paths) {
			m := Image{Name: in.shown(found.Name), Path: found.Path, Content: found.Content, Pixels: found.Pixels, Err: err}
			if walk.System != nil {
				m.Err = bucket.ShownError(err)
			}
			if found.Path != "" && found.Info == nil {
				found.Info, _ = walk.System.Stat(found.Path) // reading it reports the error
			}
			m.Modified = modifiedOf(found.Info)
			m.Prefix = prefixOf(found.Root, m.Name)
			m.Version = versionOf(m, found.Info, folderID(m.Prefix))
			if in.Err() != nil || !yield(m) {
				return
			}
		}
		in.compareWithList(ctx, walked)
		if walk.System != nil {
			for _, text := range walk.System.Notes().Lines() {
				note(text)
			}
		}
	}
}

// prefixes returns a function for Image.Prefix. That is the path that the user has named if the image
// lies below it, and otherwise the image's folder.
func (in *Inputs) prefixes() func(root, name string) string {
	below := withLastResult(func(root string) string { return strings.TrimSuffix(in.shown(filepath.Join(root, "x")), "x") })
	return func(root, name string) string {
		prefix := below(root)
		if !strings.HasPrefix(name, prefix) {
			prefix, _ = filepath.Split(name)
		}
		return prefix
	}
}

// withLastResult returns a form of f that calls it only when the argument changes.
func withLastResult[T any](f func(string) T) func(string) T {
	var last string
	var result *T
	return func(argument string) T {
		if result == nil || argument != last {
			last, result = argument, new(f(argument))
		}
		return *result
	}
}

func (in *Inputs) shown(text string) string {
	if in.walk.System == nil {
		return text
	}
	return bucket.Shown(text)
}

// downloads is the number of objects that Download requests at a time.
const downloads = 32

// Download yields the images in their order, with the content of those that are objects in S3. It
// requests no other objects.
func (in *Inputs) Download(images iter.Seq[Image]) iter.Seq[Image] {
	if in.walk.System == nil {
		return images
	}
	type download struct {
		Image
		running sync.WaitGroup
	}
	return func(yield func(Image) bool) {
		var queue []*download
		var bytes int64
		passOn := func() bool {
			d := queue[0]
			d.running.Wait()
			queue[0], queue, bytes = nil, queue[1:], bytes-d.Version.Size
			return in.Err() == nil && yield(d.Image)
		}
		for m := range images {
			d := &download{Image: m}
			if bucket.Has(m.Path) {
				d.running.Go(func() { d.Image = in.read(m) })
			}
			queue, bytes = append(queue, d), bytes+m.Version.Size
			for len(queue) >= downloads || bytes > dataset.SmallBytes() {
				if !passOn() {
					return
				}
			}
		}
		for len(queue) > 0 && passOn() {
		}
	}
}

func (in *Inputs) read(m Image) Image {
	content, err := in.walk.System.ReadFile(m.Path, decode.MaxImageFile)
	m.Path, m.Content = "", content
	if err != nil {
		m.Err = fmt.Errorf("image %s: %w", m.Name, bucket.ShownError(err))
	}
	return m
}
