package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"convoy/data/internal/parallel"
	"convoy/internal/system/disk"
	"convoy/internal/system/host"
)

// decoded says where a decoded image is in the bulk. If size is 0, its file must be
// decoded again.
type decoded struct {
	offset int64
	size   int
}

// keeper returns a function that adds images to b, so that their files are not
// decoded twice. It writes to the disk only if that has room for n such images
// three times, because the shards need room too. It is safe for concurrent use.
func keeper(b *bulk, n int) func(pixels []byte) decoded {
	var lock sync.Mutex
	space, err := disk.Measure(b.dir)
	writable := err == nil
	return func(pixels []byte) decoded {
		lock.Lock()
		defer lock.Unlock()
		k, size := decoded{b.size(), len(pixels)}, int64(len(pixels))
		if k.offset+size > SmallBytes() && (!writable || size*int64(n) > space.Free/3) {
			return decoded{}
		}
		if b.add(pixels) != nil {
			writable = false
			return decoded{}
		}
		return k
	}
}

// scan decodes every file on all cores. First it rejects everything that is
// wrong according to the files' headers.
func (s *scanned) scan(ctx context.Context, o request) (Set, error) {
	if err := s.checkAside(); err != nil {
		return Set{}, err
	}
	if err := s.chooseSize(ctx, &o.Options); err != nil {
		return Set{}, err
	}
	keep := keeper(o.bulk, len(s.files))
	err := s.eachFile(ctx, o.Begin(StageDecode, len(s.files)), func(f *file, path string) error {
		var pixels []byte
		pixels, f.shape, f.err = o.load(path)
		if errors.As(f.err, &host.Shortage{}) { // the file is not broken, and other machines would not skip it
			return fmt.Errorf("%s: %w", path, f.err)
		}
		f.kept = keep(pixels)
		return nil
	})
	if err != nil {
		return Set{}, err
	}
	skipped, err := s.leaveOutBroken(o.SkipBroken)
	if err != nil {
		return Set{}, err
	}
	o.RGB = s.mixesGrey() || o.RGB
	first := s.files[0]
	for _, f := range s.files {
		if f.shape != first.shape {
			return Set{}, fmt.Errorf("%s is %v and %s is %v: bring them to one size with --resize", first.path, first.shape, f.path, f.shape)
		}
	}
	set := s.set(first.shape)
	set.Train, set.Test, set.Skipped = s.examples(s.files[:s.train], o), s.examples(s.files[s.train:], o), skipped
	return set, nil
}

// eachFile calls do for every file, on all cores.
func (s *scanned) eachFile(ctx context.Context, advance func(files int), do func(f *file, path string) error) error {
	return parallel.For(ctx, len(s.files), len(s.files), func(i int) error {
		defer advance(1)
		return do(&s.files[i], filepath.Join(s.root, s.files[i].path))
	})
}

// set returns the set without its examples.
func (s *scanned) set(shape Shape) Set {
	return Set{Shape: shape, Classes: len(s.classes), ClassNames: s.classes, TestFolder: s.testFolder, Notes: s.notes}
}

// examples returns the images of files that were decoded once.
func (s *scanned) examples(files []file, o request) Examples {
	labels := make([]uint16, len(files))
	for i, f := range files {
		labels[i] = uint16(f.class)
	}
	return Examples{labels, func(i int, pixels []byte) error {
		if k := files[i].kept; k.size > 0 {
			_, err := o.bulk.ReadAt(pixels[:k.size], k.offset)
			for at := k.size; at < len(pixels); at += k.size { // a grey image among RGB ones
				copy(pixels[at:], pixels[:k.size])
			}
			return err
		}
		path := filepath.Join(s.root, files[i].path)
		again, shape, err := o.load(path)
		if err == nil && shape != files[i].shape {
			err = fmt.Errorf("is %v and was %v: do not change the files meanwhile", shape, files[i].shape)
		}
		if err != nil {
			return escaped{fmt.Errorf("%s: %w", path, err)}
		}
		copy(pixels, again)
		return nil
	}}
}

// mixesGrey converts grey images to RGB if others are in colour. This loses
// nothing.
func (s *scanned) mixesGrey() bool {
	grey := 0
	for _, f := range s.files {
		if f.shape.Channels == 1 {
			grey++
		}
	}
	if grey == 0 || grey == len(s.files) {
		return false
	}
	for i := range s.files {
		s.files[i].shape.Channels = 3
	}
	s.notes = append(s.notes, fmt.Sprintf("%d of %d images are grey and become RGB like the others", grey, len(s.files)))
	return true
}

// leaveOutBroken removes the files that could not be read and returns them. It
// returns an error if skip is false.
func (s *scanned) leaveOutBroken(skip bool) (skipped []string, err error) {
	train := 0
	for i, f := range s.files {
		if f.err != nil {
			skipped = append(skipped, fmt.Sprintf("%s (%v)", f.path, f.err))
		} else if i < s.train {
			train++
		}
	}
	switch {
	case len(skipped) == 0:
		return nil, nil
	case len(skipped) == len(s.files):
		return nil, fmt.Errorf("%s: no image can be read: %s", s.root, firstOf(skipped))
	case !skip:
		return nil, fmt.Errorf("%d of %d files in %s cannot be read: %s: repair or remove them, or leave them out with %s, and train on that folder",
			len(skipped), len(s.files), s.root, firstOf(skipped), importing(s.root, "--skip-broken"))
	}
	s.files, s.train = slices.DeleteFunc(s.files, func(f file) bool { return f.err != nil }), train
	return skipped, cmp.Or(s.checkClasses(), s.checkAside())
}

// checkClasses returns an error if a class has no readable training example.
func (s *scanned) checkClasses() error {
	if class := slices.Index(s.counts(), 0); class >= 0 {
		return fmt.Errorf("%s: no training image of class %s can be read: repair them, or remove the class", s.root, s.classes[class])
	}
	if s.testFolder != "" && s.train == len(s.files) {
		return fmt.Errorf("%s: no test image can be read: repair them, or remove the folder %s", s.root, s.testFolder)
	}
	return nil
}

// counts returns the number of training images in each class.
func (s *scanned) counts() []int {
	count := make([]int, len(s.classes))
	for _, f := range s.files[:s.train] {
		count[f.class]++
	}
	return count
}

// checkAside returns an error if the classes are too small to set test examples
// aside.
func (s *scanned) checkAside() error {
	if s.testFolder != "" {
		return nil
	}
	var single []string
	for class, n := range s.counts() {
		if n == 1 {
			single = append(single, s.classes[class])
		}
	}
	if len(single) == len(s.classes) {
		return fmt.Errorf("%s has one image of each class, so that none can be set aside for the test: add images, or a folder of test images beside a folder train", s.root)
	}
	if len(single) > 0 {
		s.notes = append(s.notes, fmt.Sprintf("one image each of %s: the accuracy says nothing about them", firstOf(single)))
	}
	return nil
}

// sized is the images of one size.
type sized struct {
	count int
	first file
}

func (s sized) size() string { return fmt.Sprintf("%d×%d", s.first.shape.Height, s.first.shape.Width) }

// sizes reads the headers of all files and returns the images' sizes, the most
// frequent first. It ignores files whose header cannot be read: decoding them
// reports the error.
func (s *scanned) sizes(ctx context.Context, o Options) (found []sized, err error) {
	err = s.eachFile(ctx, o.Begin(StageSizes, len(s.files)), func(f *file, path string) error {
		if h, err := ImageHeader(path); err == nil {
			f.shape = Shape{3, h.Height, h.Width} // a header does not tell whether an image is grey
		}
		return nil
	})
	at := map[Shape]int{}
	for _, f := range s.files {
		if f.shape.Height == 0 {
			continue
		}
		if _, known := at[f.shape]; !known {
			at[f.shape] = len(found)
			found = append(found, sized{first: f})
		}
		found[at[f.shape]].count++
	}
	slices.SortStableFunc(found, func(a, b sized) int { return cmp.Compare(b.count, a.count) })
	return found, err
}

// chooseSize determines the size to which images are resized, if necessary. It
// also checks everything about the set that the headers tell.
func (s *scanned) chooseSize(ctx context.Context, o *Options) error {
	if o.Height == 0 {
		found, err := s.sizes(ctx, *o)
		if err != nil || len(found) == 0 { // every file is broken
			return err
		}
		shape := found[0].first.shape
		if shape.Bytes() > MaxImageBytes { // it may fit if it is grey
			if _, decoded, err := o.load(filepath.Join(s.root, found[0].first.path)); err == nil {
				shape = decoded
			}
		}
		switch {
		case len(found) == 1 && shape.Bytes() <= MaxImageBytes:
			return o.Fits(s.set(shape), len(s.files))
		case o.FitHeight != 0:
			o.Height, o.Width = o.FitHeight, o.FitWidth
		case len(found) == 1:
			return fmt.Errorf("the images in %s have %s pixels, and an example has at most %d bytes: make them smaller with --resize, such as --resize 64", s.root, found[0].size(), MaxImageBytes)
		default:
			return fmt.Errorf("the %d images in %s are of different sizes, height×width: %s: bring them to one with --resize, such as --resize 64", len(s.files), s.root, listSizes(found))
		}
	}
	return o.Fits(s.set(Shape{1, o.Height, o.Width}), len(s.files))
}

func listSizes(found []sized) string {
	const few = 4
	var list []string
	for _, f := range found[:min(few, len(found))] {
		list = append(list, fmt.Sprintf("%d %s %s (%s)", f.count, plural(f.count, "is", "are"), f.size(), f.first.path))
	}
	if n := len(found) - few; n > 0 {
		list = append(list, amount(n, "more size"))
	}
	return strings.Join(list, ", ")
}
