// Package reader says what the reader of a format provides: how its files are detected, read with their
// labels for training, and walked without labels for prediction.
package reader

import (
	"context"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
)

// A Format is one of the forms in which a set's files are distributed.
type Format struct {
	Name   string
	Files  string // describes its files, for the error if no format matches
	Labels string // says where its labels are, unless it has image files
	// Detect reports whether the files at a location have this format.
	Detect func(at tree.Location) bool
	Read   func(ctx context.Context, at tree.Location, o tree.Request) (dataset.Set, error)
	// Container is empty if each image is a file of its own.
	Container Container
	// Loose means that folders of images may also contain such files, with
	// features or measurements of the images.
	Loose bool
	// Images means that its examples are image files, which can be converted or left out.
	Images bool
	// Coarse means that it obeys dataset.Options.Coarse.
	Coarse bool
	// Targets means that it obeys --target-column, although it has no table.
	Targets bool
}

// Container describes a file that holds many images.
type Container struct {
	// One of these recognises the file. Names decide before any content does.
	HasName    func(name string) bool
	HasContent func(files *tree.Tree, path string) bool
	// Walk passes the images in the file to v.
	Walk func(ctx context.Context, path string, v Visit) error
	Want string // the remedy if it holds none
	// HasImages, if not nil, reports whether a file beside image files has images of its own. Other
	// containers hold only labels or features there. It needs HasName.
	HasImages func(ctx context.Context, at tree.Location, name string) bool
}

// Visit is what the walk of one container gets.
type Visit struct {
	Files *tree.Tree
	Spool *tree.Spool
	Sink
}

// A Sink takes a container's images. An error from it ends the walk.
type Sink interface {
	// Rows takes n images of one shape, which are named by their numbers in path.
	Rows(path string, n int, s dataset.Shape, read func(i int, pixels []byte) error) error
	// File takes an image file, and keeps its content.
	File(name string, content []byte) error
	// Fail takes the reason why a part of the container cannot be read.
	Fail(name string, err error)
	Note(text string)
}
