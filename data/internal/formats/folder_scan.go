package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"convoy/data/imagefile"
	"convoy/data/internal/bucket"
	"convoy/data/internal/resize"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/disk"
	"convoy/internal/system/host"
	"convoy/internal/text"
)

// decoded says where a decoded image of size bytes is in the bulk. If it is not there, its
// file must be decoded again.
type decoded struct {
	offset int64
	size   int32
	there  bool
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
		k, size := decoded{offset: b.size(), size: int32(len(pixels))}, int64(len(pixels))
		if k.offset+size <= SmallBytes() || writable && size*int64(n) <= space.Free/3 {
			k.there = b.add(pixels) == nil
			writable = writable && k.there
		}
		return k
	}
}

// scan decodes every file on all cores. First it rejects everything that is
// wrong according to the files' headers.
func (s *listing) scan(ctx context.Context, o request) (Set, error) {
	if err := s.checkAside(o.Options); err != nil {
		return Set{}, err
	}
	to, err := s.chooseSize(ctx, o.Options)
	if err != nil {
		return Set{}, err
	}
	to.useCache(o.PhotoCache, len(s.files))
	keep := keeper(o.bulk, len(s.files))
	err = s.eachFile(ctx, maxImageFile, o.Begin(StageDecode, len(s.files)), func(f *file) error {
		var pixels []byte
		pixels, f.read, f.err = to.load(s.from, f.path)
		if errors.As(f.err, &host.Shortage{}) { // the file is not broken, and other machines would not skip it
			return fmt.Errorf("%s: %w", filepath.Join(s.root, f.path), f.err)
		}
		f.kept = keep(pixels)
		return nil
	})
	if err != nil {
		return Set{}, err
	}
	o.SkipBroken = o.SkipBroken || o.Summary != nil
	skipped, err := s.leaveOutBroken(o.Options)
	if err != nil {
		return Set{}, err
	}
	to.RGB = s.mixesGrey() || o.RGB
	first := s.files[0]
	for _, f := range s.files {
		if f.shape != first.shape {
			return Set{}, fmt.Errorf("%s is %v and %s is %v: bring them to one size with --resize", first.path, first.shape, f.path, f.shape)
		}
	}
	s.noteSquashed(to, o.Options)
	transparent := s.noteTransparent(o.Options)
	losses, err := s.noteLosses(o.Options)
	if err != nil {
		return Set{}, err
	}
	set := s.set(first.shape)
	set.Losses = losses
	set.Skipped, set.Side, set.Transparent, set.Summarised = skipped, to.side, transparent, o.Summary != nil
	set.Train, set.Val, set.Test = s.examples(Train, to, o.bulk), s.examples(Val, to, o.bulk), s.examples(Test, to, o.bulk)
	return set, nil
}

// count returns the number of files of which something is true, and the first one's path.
func (s *listing) count(is func(f *file) bool) (n int, first string) {
	for i := range s.files {
		if is(&s.files[i]) {
			n, first = n+1, cmp.Or(first, s.files[i].path)
		}
	}
	return n, first
}

// noteTransparent reports whether images have transparent pixels, and adds a note if the
// user has not chosen a background.
func (s *listing) noteTransparent(o Options) bool {
	n, first := s.count(func(f *file) bool { return f.transparent })
	if n > 0 && o.Filled {
		s.notes = append(s.notes, fmt.Sprintf("transparent pixels in %s, such as %s, become white: --background black makes them black", text.NumberOf(n, "image"), first))
	}
	return n > 0
}

// eachFile calls do for every file, on all cores. do reads about the first bytes of it.
func (s *listing) eachFile(ctx context.Context, bytes int64, advance func(files int), do func(f *file) error) error {
	reach := func(int) {}
	if at, is := s.from.(place); is {
		reach = at.ahead(len(s.files), func(i int) string { return s.files[i].path }, bytes)
	}
	return threads.For(ctx, len(s.files), len(s.files), func(i int) error {
		defer advance(1)
		reach(i)
		return do(&s.files[i])
	})
}

// set returns the set without its examples.
func (s *listing) set(shape Shape) Set {
	return Set{Shape: shape, Classes: len(s.classes), ClassNames: s.classes, LabelSets: s.labelSets, TestFolder: s.testFolder, Notes: s.notes}
}

// examples returns the images of a split, which were decoded once.
func (s *listing) examples(split string, to conversion, b *bulk) (e Examples) {
	n := s.inSplit(split)
	if n == 0 {
		return e
	}
	files := s.files[slices.IndexFunc(s.files, func(f file) bool { return f.split == split }):][:n]
	e.Labels, e.Files = make([]int32, n), make([]string, n)
	for i, f := range files {
		e.Labels[i], e.Files[i] = int32(f.label), filepath.ToSlash(f.path)
		if to.side > 0 {
			e.Sizes = append(e.Sizes, f.kept.size)
		}
	}
	e.Original = func(i int) (resize.Planes, error) {
		pixels, r, err := conversion{Form: to.Form}.load(s.from, files[i].path)
		if err != nil {
			err = s.fileError(files[i], err)
		}
		return resize.Planes{Pixels: pixels, Channels: r.shape.Channels, Height: r.shape.Height, Width: r.shape.Width}, err
	}
	e.Image = func(i int, pixels []byte) error {
		if k := files[i].kept; k.there {
			_, err := b.ReadAt(pixels[:k.size], k.offset)
			for at := int(k.size); at < len(pixels); at += int(k.size) { // a grey image among RGB ones
				copy(pixels[at:], pixels[:k.size])
			}
			return err
		}
		again, read, err := to.load(s.from, files[i].path)
		if err == nil && read.shape != files[i].shape {
			err = fmt.Errorf("is %v and was %v: do not change the files meanwhile", read.shape, files[i].shape)
		} else if err == nil && len(again) != len(pixels) {
			err = ErrChanged
		}
		if err != nil {
			return s.fileError(files[i], err)
		}
		copy(pixels, again)
		return nil
	}
	return e
}

// fileError is for a file that is read again after Read has returned.
func (s *listing) fileError(f file, err error) error {
	return bucket.ShownError(escaped{fmt.Errorf("%s: %w", filepath.Join(s.root, f.path), err)})
}

// mixesGrey converts grey images to RGB if others are in colour. This loses
// nothing.
func (s *listing) mixesGrey() bool {
	grey, _ := s.count(func(f *file) bool { return f.shape.Channels == 1 })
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
// returns an error without SkipBroken.
func (s *listing) leaveOutBroken(o Options) (skipped []string, err error) {
	for _, f := range s.files {
		if errors.Is(f.err, imagefile.ErrTransparent) && !o.SkipBroken {
			n, first := s.count(func(f *file) bool { return errors.Is(f.err, imagefile.ErrTransparent) })
			return nil, fmt.Errorf("%s in %s %s transparent pixels, such as %s: choose the colour behind them with --background white or --background black",
				text.NumberOf(n, "image"), s.root, plural(n, "has", "have"), first)
		} else if f.err != nil {
			skipped = append(skipped, fmt.Sprintf("%s (%v)", f.path, f.err))
		}
	}
	switch {
	case len(skipped) == 0:
		return nil, nil
	case len(skipped) == len(s.files):
		return nil, fmt.Errorf("%s: no image can be read: %s", s.root, firstOf(skipped))
	case !o.SkipBroken:
		return nil, fmt.Errorf("%d of %d files in %s cannot be read: %s: repair or remove them, or leave them out with %s, and train on that folder",
			len(skipped), len(s.files), s.root, firstOf(skipped), importing(s.root, "--skip-broken"))
	}
	before := *s
	s.files = slices.DeleteFunc(slices.Clone(s.files), func(f file) bool { return f.err != nil })
	return skipped, cmp.Or(s.checkLost(&before, o), s.checkAside(o))
}

// checkLost returns an error if a split, or a class in training, had images before and has none.
func (s *listing) checkLost(before *listing, o Options) error {
	had := before.counts()
	for class, n := range s.counts() {
		if n == 0 && had[class] > 0 && !o.Whole {
			return fmt.Errorf("%s: no training image of class %s can be read: repair them, or remove the class", s.root, s.classes[class])
		}
	}
	for _, held := range [][3]string{{Val, "validation", s.valFolder}, {Test, "test", s.testFolder}} {
		if s.inSplit(held[0]) == 0 && before.inSplit(held[0]) > 0 {
			what := "them"
			if held[2] != "" {
				what = "the folder " + held[2]
			}
			return fmt.Errorf("%s: no %s image can be read: repair them, or remove %s", s.root, held[1], what)
		}
	}
	return nil
}

// counts returns the number of training images in each class.
func (s *listing) counts() []int {
	count := make([]int, len(s.classes))
	for _, f := range s.files {
		switch {
		case f.split != Train:
		case s.labelSets == nil:
			count[f.label]++
		default:
			for _, class := range s.labelSets[f.label] {
				count[class]++
			}
		}
	}
	return count
}

// checkAside returns an error if the classes are too small to set test examples
// aside.
func (s *listing) checkAside(o Options) error {
	if o.Whole || s.inSplit(Test) > 0 {
		return nil
	}
	var single []string
	for class, n := range s.counts() {
		if n == 1 {
			single = append(single, s.classes[class])
		}
	}
	if len(single) >= len(s.files) && s.labelSets == nil || len(s.files) == 1 {
		return fmt.Errorf("%s has one image of each class, so that none can be set aside for the test: add images, or a folder of test images beside a folder train", s.root)
	}
	if len(single) > 0 {
		s.notes = append(s.notes, fmt.Sprintf("one image each of %s: the accuracy says nothing about them", firstOf(single)))
	}
	return nil
}
