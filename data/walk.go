package data

import (
	"context"
	"image"
	"iter"

	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/data/formats"
	"convoy/internal/data/search"
)

// Image is an image that Images has found. One of Path, Content and Pixels is set, and the caller
// owns it.
type Image struct {
	// Name is a path, which may lead into a container: pets.zip/cat/1.jpg. For a row it ends in #
	// and the row's number, from 1.
	Name    string
	Path    string      // of a file on the disk, which has not been read
	Content []byte      // an image file from a container
	Pixels  image.Image // from an array, a table or an imported set
}

// Images yields the images at some paths one by one, and ignores their labels. A path is an image
// file, a folder, or a container: an archive, a file of one of the formats, or an imported set.
//
// Folders and archives are walked depth first, in bytewise order of the names in each folder. Links
// are followed, except those to an ancestor. Containers in a folder are opened if it has no image
// files. What cannot be read comes with its Name and an error, and so does a path without any image.
// Images calls note for skipped entries that the user may expect. The sequence ends when ctx does.
//
// DICOM files count only below a path that has no other images. Search can change that.
func Images(ctx context.Context, paths []string, note func(string)) iter.Seq2[Image, error] {
	return Search{}.Images(ctx, paths, note)
}

// Search has the options of Images.
type Search struct {
	// All finds DICOM files also beside other images, and HEIC, BMP and the like without their usual
	// ending. It suits a model with an intensity window.
	All bool
}

// Images is the function Images with these options.
func (s Search) Images(ctx context.Context, paths []string, note func(string)) iter.Seq2[Image, error] {
	walk := s.walk(ctx)
	walk.Note = note
	return func(yield func(Image, error) bool) {
		walk.Images(ctx, paths)(func(m formats.WalkedImage, err error) bool {
			return yield(Image{m.Name, m.Path, m.Content, m.Pixels}, err)
		})
	}
}

// Count returns the length of the sequence of Images, or 0 if it would have to open a container.
func (s Search) Count(ctx context.Context, paths []string) (n int) {
	return s.walk(ctx).Count(ctx, paths)
}

// Open is for Convoy's own commands, which also read S3 and tell changed files from others. Other
// programs call Images.
func (s Search) Open(ctx context.Context, paths []string) (*search.Inputs, error) {
	return search.Open(ctx, s.walk(ctx), paths)
}

func (s Search) walk(ctx context.Context) formats.Walk {
	return formats.Walk{Further: s.All, IsImported: IsImported, OpenImported: func(dir string) (dataset.Set, error) { return importedImages(ctx, dir) }}
}

func importedImages(ctx context.Context, dir string) (files dataset.Set, err error) {
	name, err := FolderName(dir)
	if err != nil {
		return files, err
	}
	set, err := Stream(ctx, name, dir, Options{})
	if err != nil {
		return files, err
	}
	return core.AsFiles(ctx, set, nil)
}
