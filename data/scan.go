package data

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"convoy/internal/system/disk"
	"convoy/internal/system/host"
	"convoy/internal/text/printable"
)

// pictures holds the images of a list of files, all of one kind.
type pictures struct {
	root  string
	kind  kind
	o     Options
	files []file
	kept  []decoded
}

func (p pictures) Len() int { return len(p.files) }

func (p pictures) label(i int) int { return p.files[i].class }

func (p pictures) read(i int, pixels []byte) (int, error) {
	if k := p.kept[i]; k.size > 0 {
		_, err := p.o.bulk.ReadAt(pixels[:k.size], k.offset)
		for at := k.size; at < len(pixels); at += k.size { // a grey image among RGB ones
			copy(pixels[at:], pixels[:k.size])
		}
		return p.files[i].class, err
	}
	path := filepath.Join(p.root, p.files[i].path)
	again, found, err := readImage(path, p.o)
	if err == nil && found != p.kind {
		err = fmt.Errorf("is %v now and was %v: do not change the files meanwhile", found, p.kind)
	}
	if err != nil {
		return 0, printed(fmt.Errorf("%s: %w", path, err))
	}
	copy(pixels, again)
	return p.files[i].class, nil
}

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
		if k.offset+size > smallBytes() && (!writable || size*int64(n) > space.Free/3) {
			return decoded{}
		}
		if b.add(pixels) != nil {
			writable = false
			return decoded{}
		}
		return k
	}
}

// scanned describes a folder's content. scan fills in the rest.
type scanned struct {
	root       string
	classes    []string
	files      []file // the training examples, then the test examples
	train      int    // number of training examples
	testFolder string // "" if there are no test examples
	notes      []string
}

// look is the result of reading a file.
type look struct {
	kept decoded
	kind kind
	err  error
}

// scan decodes every file on all cores. First it rejects everything that is
// wrong according to the files' headers.
func (s *scanned) scan(ctx context.Context, o Options) (source, error) {
	if err := s.checkAside(); err != nil {
		return source{}, err
	}
	if err := s.chooseSize(ctx, &o); err != nil {
		return source{}, err
	}
	looks := make([]look, len(s.files))
	keep := keeper(o.bulk, len(s.files))
	advance := begin(o.Progress, StageDecode, len(s.files))
	err := inOrder(ctx, len(s.files), len(s.files), func(i int) error {
		defer advance(1)
		path := filepath.Join(s.root, s.files[i].path)
		pixels, found, err := readImage(path, o)
		if errors.As(err, &host.Shortage{}) { // the file is not broken, and other machines would not skip it
			return fmt.Errorf("%s: %w", path, err)
		}
		looks[i] = look{keep(pixels), found, err}
		return nil
	})
	if err != nil {
		return source{}, err
	}
	skipped, err := s.leaveOutBroken(&looks, o.SkipBroken)
	if err != nil {
		return source{}, err
	}
	if s.mixesGrey(looks) {
		o.RGB = true
	}
	all := pictures{root: s.root, kind: looks[0].kind, o: o, files: s.files}
	for i, l := range looks {
		if l.kind != all.kind {
			return source{}, fmt.Errorf("%s is %v and %s is %v: bring them to one size with --resize", s.files[0].path, all.kind, s.files[i].path, l.kind)
		}
		all.kept = append(all.kept, l.kept)
	}
	found := source{about: s.about(all.kind), skipped: skipped, notes: s.notes, testFolder: s.testFolder}
	train, test := all, all
	train.files, train.kept = all.files[:s.train], all.kept[:s.train]
	found.train = train
	if s.testFolder != "" {
		test.files, test.kept = all.files[s.train:], all.kept[s.train:]
		found.test = test
	}
	return found, nil
}

// about returns the part of the manifest that is known before the examples are
// read.
func (s *scanned) about(k kind) Manifest {
	return Manifest{Classes: len(s.classes), ClassNames: s.classes, Channels: k.channels, Height: k.height, Width: k.width}
}

// mixesGrey converts grey images to RGB if others are in colour. This loses
// nothing.
func (s *scanned) mixesGrey(looks []look) bool {
	grey := 0
	for _, l := range looks {
		if l.kind.channels == 1 {
			grey++
		}
	}
	if grey == 0 || grey == len(looks) {
		return false
	}
	for i := range looks {
		looks[i].kind.channels = 3
	}
	s.notes = append(s.notes, fmt.Sprintf("%d of %d images are grey and become RGB like the others", grey, len(looks)))
	return true
}

// leaveOutBroken removes the files that could not be read and returns them. It
// returns an error if skip is false.
func (s *scanned) leaveOutBroken(looks *[]look, skip bool) (skipped []string, err error) {
	files, whole := s.files[:0], (*looks)[:0] // errors below do not need what is overwritten
	train := 0
	for i, l := range *looks {
		switch {
		case l.err != nil:
			skipped = append(skipped, printable.Text(fmt.Sprintf("%s (%v)", s.files[i].path, l.err)))
			continue
		case i < s.train:
			train++
		}
		files, whole = append(files, s.files[i]), append(whole, l)
	}
	switch {
	case len(skipped) == 0:
		return nil, nil
	case len(files) == 0:
		return nil, fmt.Errorf("%s: no image can be read: %s", s.root, firstOf(skipped))
	case !skip:
		return nil, fmt.Errorf("%d of %d files in %s cannot be read: %s: repair or remove them, or leave them out with %s, and train on that folder",
			len(skipped), len(s.files), s.root, firstOf(skipped), importing(s.root, "--skip-broken"))
	}
	s.files, s.train, *looks = files, train, whole
	if err := s.checkClasses(); err != nil {
		return nil, err
	}
	return skipped, s.checkAside()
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
		s.notes = append(s.notes, printable.Text(fmt.Sprintf("one image each of %s: the accuracy says nothing about them", firstOf(single))))
	}
	return nil
}
