package data

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// size is the size of an image in pixels.
type size struct{ height, width int }

func (s size) String() string { return fmt.Sprintf("%d×%d", s.height, s.width) }

// sized is a size and the images that have it.
type sized struct {
	size  size
	count int
	first string // the first file
}

// sizes reads the headers of all files and returns the images' sizes, the most
// frequent first. It ignores files whose header cannot be read: decoding them
// reports the error.
func (s *scanned) sizes(ctx context.Context, p Progress) ([]sized, error) {
	each := make([]size, len(s.files))
	advance := begin(p, StageSizes, len(s.files))
	err := inOrder(ctx, len(s.files), len(s.files), func(i int) error {
		defer advance(1)
		if height, width, err := ImageSize(filepath.Join(s.root, s.files[i].path)); err == nil {
			each[i] = size{height, width}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	at := map[size]int{}
	var found []sized
	for i, size := range each {
		if size.height == 0 {
			continue
		}
		if _, known := at[size]; !known {
			at[size] = len(found)
			found = append(found, sized{size: size, first: s.files[i].path})
		}
		found[at[size]].count++
	}
	slices.SortStableFunc(found, func(a, b sized) int { return cmp.Compare(b.count, a.count) })
	return found, nil
}

// chooseSize determines the size to which images are resized, if necessary. It
// also checks everything about the set that the headers tell.
func (s *scanned) chooseSize(ctx context.Context, o *Options) error {
	if o.Height == 0 {
		found, err := s.sizes(ctx, o.Progress)
		if err != nil || len(found) == 0 { // every file is broken
			return err
		}
		largest := s.kindOf(found[0], *o)
		tooLarge := s.about(largest).ImageBytes() > maxImageBytes
		switch {
		case len(found) == 1 && !tooLarge:
		case o.FitHeight != 0:
			o.Height, o.Width = o.FitHeight, o.FitWidth
		case len(found) == 1:
			return fmt.Errorf("the images in %s are of %v pixels, and an example has at most %d bytes: make them smaller with --resize, such as --resize 64", s.root, found[0].size, maxImageBytes)
		default:
			return fmt.Errorf("the %d images in %s are of different sizes, height×width: %s: bring them to one with --resize, such as --resize 64", len(s.files), s.root, listSizes(found))
		}
		if o.Height == 0 {
			return s.checkTotal(largest)
		}
	}
	return s.checkTotal(kind{o.Height, o.Width, 1})
}

// kindOf returns the kind of the images of a size. A header does not tell
// whether an image is grey, so kindOf decodes one image if the answer matters.
func (s *scanned) kindOf(images sized, o Options) kind {
	k := kind{images.size.height, images.size.width, 3}
	if s.about(k).ImageBytes() > maxImageBytes {
		if _, found, err := readImage(filepath.Join(s.root, images.first), o); err == nil {
			return found
		}
	}
	return k
}

// checkTotal returns an error if the whole set is too large.
func (s *scanned) checkTotal(k kind) error {
	m := s.about(k)
	m.Train = len(s.files)
	return m.divide(0)
}

func listSizes(found []sized) string {
	const few = 4
	var list []string
	for _, f := range found[:min(few, len(found))] {
		list = append(list, fmt.Sprintf("%d %s %v (%s)", f.count, verb(f.count, "is", "are"), f.size, f.first))
	}
	if n := len(found) - few; n > 0 {
		list = append(list, amount(n, "more size"))
	}
	return strings.Join(list, ", ")
}
