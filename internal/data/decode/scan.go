package decode

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"convoy/internal/data/bucket"
	"convoy/internal/data/dataset"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/resize"
	"convoy/internal/data/tree"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/disk"
	"convoy/internal/text"
	"convoy/job"
)

// decoded says where a decoded image of size bytes is in the spool. If it is not there, its
// file must be decoded again.
type decoded struct {
	offset int64
	size   int32
	there  bool
}

// keeper returns a function that adds images to b, so that their files are not
// decoded twice. It writes to the disk only if that has room for n such images
// three times, because the shards need room too. It is safe for concurrent use.
func keeper(b *tree.Spool, n int) func(pixels []byte) decoded {
	var lock sync.Mutex
	space, err := disk.Measure(b.Dir)
	writable := err == nil
	return func(pixels []byte) decoded {
		lock.Lock()
		defer lock.Unlock()
		k, size := decoded{offset: b.Size(), size: int32(len(pixels))}, int64(len(pixels))
		if k.offset+size <= dataset.SmallBytes() || writable && size*int64(n) <= space.Free/3 {
			k.there = b.Add(pixels) == nil
			writable = writable && k.there
		}
		return k
	}
}

// scan decodes every file on all cores. First it rejects everything that is
// wrong according to the files' headers.
func (s *List) scan(ctx context.Context, o tree.Request) (dataset.Set, error) {
	if err := s.checkAside(o.Options); err != nil {
		return dataset.Set{}, err
	}
	keep := keeper(o.Spool, len(s.Files))
	s.outside = newOutside(ctx, o.Options, len(s.Files))
	s.outside.spool, s.outside.keep = o.Spool, keep
	o.SkipBroken = o.SkipBroken || o.Summary != nil
	bands, err := s.chooseBands(ctx, o.Options)
	if err != nil {
		return dataset.Set{}, err
	}
	o.Values.Bands = bands
	convert := s.convertAll
	if o.OnlyDamaged {
		convert = s.convertIntact
	}
	to, err := convert(ctx, o.Options, keep)
	if err != nil {
		return dataset.Set{}, err
	}
	if o.Model != nil {
		s.refuseBlank(o.Model, to.Values.Intensity)
	}
	if err := s.checkDrawsAreReadable(); err != nil {
		return dataset.Set{}, err
	}
	install, err := s.noteConverters(o.Options)
	if err != nil {
		return dataset.Set{}, err
	}
	remedies, damaged := s.remedies(install)
	skipped, leftOut, err := s.leaveOutBroken(o.Options)
	if err != nil {
		return dataset.Set{}, err
	}
	to.RGB = s.mixesGrey() || o.RGB
	first := s.Files[0]
	for _, f := range s.Files {
		if f.shape != first.shape {
			return dataset.Set{}, fmt.Errorf("%s is %v and %s is %v: bring them to one size with --resize", first.Path, first.shape, f.Path, f.shape)
		}
	}
	s.noteSquashed(to, o.Options)
	transparent := s.noteTransparent(o.Options)
	s.excuseEmpty(to.Values.Intensity)
	losses, err := s.noteLosses(o.Options)
	if err = cmp.Or(err, s.whichBands(losses, o.Options)); err != nil {
		return dataset.Set{}, err
	}
	set := s.set(first.shape)
	set.Exact = to.isExact()
	set.Losses, set.Values, set.Remedies, set.Damaged = losses, to.Values, remedies, damaged
	set.Skipped, set.Side, set.Transparent, set.Summarised = skipped, to.side, transparent, o.Summary != nil
	set.LeftOut = slices.Concat(leftOut, dataset.LeftOutParts(losses), dataset.LeftOutFiles(dataset.UnusedSplit, s.unusedSplit))
	s.judgeWindow(&set)
	if err := s.whichWindow(&set, o.Options); err != nil {
		return dataset.Set{}, err
	}
	s.judgePages(&set)
	to.useCache(o.PhotoCache, len(s.Files))
	if err := s.addExamples(&set, to, o, keep); err != nil {
		return set, err
	}
	set.Uncorrected, err = s.withoutCorrections(ctx, set.Shape, to, o, keep)
	return set, err
}

// addExamples gives a set the decoded files.
func (s *List) addExamples(set *dataset.Set, to conversion, o tree.Request, keep func([]byte) decoded) error {
	set.Train, set.Val, set.Test = s.examples(dataset.Train, to, o.Spool), s.examples(dataset.Val, to, o.Spool), s.examples(dataset.Test, to, o.Spool)
	set.Draws = s.examples(dataset.Draws, to, o.Spool)
	if to.side == 0 || o.FitFor.Fit == "" || set.Bytes() > largestFitted {
		return nil
	}
	return s.addFitted(set, to, o, keep)
}

// convertAll chooses how the files are converted, and converts them.
func (s *List) convertAll(ctx context.Context, o dataset.Options, keep func([]byte) decoded) (to conversion, err error) {
	if to, err = s.chooseSize(ctx, o); err != nil {
		return to, err
	}
	if err := s.decodeAll(ctx, to, o, keep); err != nil {
		return to, err
	}
	to.Values, err = s.decodeDeep(ctx, to, o, keep)
	return to, err
}

// decodeAll converts the files, and notes in each what that has shown.
func (s *List) decodeAll(ctx context.Context, to conversion, o dataset.Options, keep func([]byte) decoded) error {
	to.useCache(o.PhotoCache, len(s.Files))
	s.outside.fitFor = job.Input{}
	if to.side > 0 {
		s.outside.fitFor = o.FitFor
	}
	return s.eachFile(ctx, MaxImageFile, o.Begin(dataset.StageDecode, len(s.Files)), func(f *File) error {
		var pixels []byte
		pixels, f.read, f.err = to.load(s.From, f.Path)
		if o.OnlyDamaged && f.damaged() && f.depth() == imagefile.Plain {
			pixels, f.read, f.err = to.loadAgain(s.From, f.Path)
		}
		if external.Stops(f.err) {
			return fmt.Errorf("%s: %w", filepath.Join(s.Root, f.Path), f.err)
		}
		f.kept = keep(pixels)
		return nil
	})
}

// Count returns the number of files of which something is true, and the first one's path.
func (s *List) Count(is func(f *File) bool) (n int, first string) {
	for i := range s.Files {
		if is(&s.Files[i]) {
			n, first = n+1, cmp.Or(first, s.Files[i].Path)
		}
	}
	return n, first
}

// noteTransparent reports whether images have transparent pixels, and adds a note if the
// user has not chosen a background.
func (s *List) noteTransparent(o dataset.Options) bool {
	n, first := s.Count(func(f *File) bool { return f.transparent })
	if n > 0 && o.Filled {
		s.Notes.Add(notice.Notef("transparent", "transparent pixels in %s, such as %s, become white", text.NumberOf(n, "image"), first).Advise("--background black makes them black"))
	}
	return n > 0
}

// eachFile calls do for every file, on all cores. do reads about the first bytes of it.
func (s *List) eachFile(ctx context.Context, bytes int64, advance func(files int), do func(f *File) error) error {
	reach := func(int) {}
	if at, is := s.From.(tree.Location); is {
		reach = at.Prefetch(len(s.Files), func(i int) string { return s.Files[i].Path }, bytes)
	}
	return threads.For(ctx, len(s.Files), len(s.Files), func(i int) error {
		defer advance(1)
		reach(i)
		return do(&s.Files[i])
	})
}

// set returns the set without its examples.
func (s *List) set(shape dataset.Shape) dataset.Set {
	return dataset.Set{Shape: shape, Classes: len(s.Classes), ClassNames: s.Classes, Targets: s.Targets, TestFolder: s.TestFolder, TrainAll: s.TrainAll, Notes: s.Notes}
}

// filesOf returns the files of a split. They must be sorted.
func (s *List) filesOf(split string) []File {
	first := slices.IndexFunc(s.Files, func(f File) bool { return f.Split == split })
	return s.Files[max(first, 0):][:s.InSplit(split)]
}

// examples returns the images of a split, which were decoded once.
func (s *List) examples(split string, to conversion, b *tree.Spool) (e dataset.Examples) {
	files := s.filesOf(split)
	n := len(files)
	if n == 0 {
		return e
	}
	e.Labels, e.Files = make([]int32, n), make([]string, n)
	for i, f := range files {
		e.Labels[i], e.Files[i] = int32(f.Label), filepath.ToSlash(f.Path)
		if to.side > 0 {
			e.Sizes = append(e.Sizes, f.kept.size)
		}
	}
	e.Original = func(i int) (resize.Planes, error) {
		if m, kept := s.forComparing(files[i]); kept {
			return m, nil
		}
		pixels, r, err := conversion{Form: to.Form, outside: s.outside}.load(s.From, files[i].Path)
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
		again, read, err := to.load(s.From, files[i].Path)
		if err == nil && read.shape != files[i].shape {
			err = fmt.Errorf("is %v and was %v: do not change the files meanwhile", read.shape, files[i].shape)
		} else if err == nil && len(again) != len(pixels) {
			err = dataset.ErrChanged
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
func (s *List) fileError(f File, err error) error {
	return bucket.ShownError(dataset.Escape(fmt.Errorf("%s: %w", filepath.Join(s.Root, f.Path), err)))
}

// mixesGrey converts grey images to RGB if others are in colour. This loses
// nothing.
func (s *List) mixesGrey() bool {
	grey, _ := s.Count(func(f *File) bool { return f.shape.Channels == 1 })
	if grey == 0 || grey == len(s.Files) {
		return false
	}
	for i := range s.Files {
		s.Files[i].shape.Channels = 3
	}
	s.Notes.Add(notice.Detailf("grey_to_rgb", "%d of %d images are grey and become RGB like the others", grey, len(s.Files)))
	return true
}

// Counts returns the number of training images in each class.
func (s *List) Counts() []int {
	count := make([]int, len(s.Classes))
	for _, f := range s.Files {
		if f.Split == dataset.Train {
			for _, class := range s.Targets.ClassesOf(f.Label) {
				count[class]++
			}
		}
	}
	return count
}

// checkAside returns an error if the classes are too small to set test examples
// aside, or if a numeric target is constant.
func (s *List) checkAside(o dataset.Options) error {
	if o.Evaluates() {
		return nil
	}
	var trained []int32
	for _, f := range s.Files {
		if f.Split == dataset.Train || f.Split == dataset.Draws {
			trained = append(trained, int32(f.Label))
		}
	}
	if err := s.Targets.CheckSpread(trained); err != nil {
		return fmt.Errorf("%s: %w", s.Root, err)
	} else if o.Whole || s.TrainAll || s.InSplit(dataset.Test) > 0 {
		return nil
	}
	var single []string
	for class, n := range s.Counts() {
		if n == 1 {
			single = append(single, s.Classes[class])
		}
	}
	if n := len(s.Files) - s.InSplit(dataset.Draws); len(single) >= n && s.Targets.Exclusive() || n == 1 {
		return fmt.Errorf("%s has one image of each class, so that none can be set aside for the test: add images, or a folder of test images beside a folder train", s.Root)
	}
	if len(single) > 0 {
		s.Notes.Add(notice.Detailf("untested_classes", "one image each of %s: the accuracy says nothing about them", dataset.FirstOf(single)))
	}
	return nil
}
