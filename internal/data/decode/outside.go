package decode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/notice"
	"convoy/internal/system/bounded"
	"convoy/job"
)

// outside reads the files that need an installed converter, for one reading of a set. A conversion takes
// seconds, and its result is too large to keep for every photo. So the first one also computes what later
// stages will ask of the file (outside_results.go), and outside remembers that.
type outside struct {
	ctx      context.Context
	programs *external.Programs
	identity func() string
	cache    func() *photoCache // may return nil
	fitFor   job.Input          // for which photos are fitted, if it has a Fit

	// Without a spool, every file is read only once.
	spool *tree.Spool
	keep  func([]byte) decoded
	held  atomic.Int64 // see hold

	lock   sync.Mutex
	trials map[string]*trial // by external.Header.Kind
	kept   map[fact]decoded
}

// A trial is the first conversion of a kind of files. It shows whether a converter reads them.
type trial struct {
	once    sync.Once
	missing error
	// The result waits here until its file is decoded.
	of     digest.Sum
	result external.Converted
	err    error
}

// A fact names something that is computed from the content of a file.
type fact struct {
	of   digest.Sum
	what string
}

func newOutside(ctx context.Context, o dataset.Options, files int) *outside {
	x := &outside{ctx: ctx, programs: external.Installed(), trials: map[string]*trial{}, kept: map[fact]decoded{}}
	x.identity = sync.OnceValue(x.programs.Identity)
	x.cache = sync.OnceValue(func() *photoCache { return openPhotoCache(o.PhotoCache, cacheLimit, x.identity(), files) })
	return x
}

func isExternal(h imagefile.Header) bool {
	return slices.Contains([]string{imagefile.HEIC, imagefile.AVIF, imagefile.JPEGXL, imagefile.JPEG2000, imagefile.DICOM2000}, h.Format)
}

// header reads the header of any image file. A file without a converter has none, so that it has no say in
// the set's size or depth. x may be nil.
func (x *outside) header(file io.ReaderAt, size int64) (external.Header, error) {
	own, err := imagefile.ReadHeader(file, size)
	if err == nil || x == nil || !external.Needed(file) {
		return external.Header{Header: own}, err
	}
	if size > MaxImageFile {
		return external.Header{}, errTooLarge
	}
	h, err := external.ReadHeader(file, size)
	if err != nil {
		return h, err
	}
	x.lock.Lock()
	t := x.trials[h.Kind()]
	if t == nil {
		t = new(trial)
		x.trials[h.Kind()] = t
	}
	x.lock.Unlock()
	t.once.Do(func() { x.try(t, h, io.NewSectionReader(file, 0, size)) })
	return h, t.missing
}

func (x *outside) try(t *trial, h external.Header, file io.Reader) {
	readable := fact{what: "reads " + h.Kind()}
	if _, known := x.recall(readable); known {
		return
	}
	content, err := bounded.ReadAll(file, MaxImageFile)
	if err != nil {
		return // decoding reports it
	}
	result, err := x.programs.Convert(x.ctx, content)
	if errors.As(err, new(external.Missing)) {
		t.missing = err
		return
	} else if err == nil {
		x.remember(readable, nil)
	}
	x.lock.Lock()
	defer x.lock.Unlock()
	t.of, t.result, t.err = digest.Of(content), result, err
}

// convert starts a converter, unless its result for the content with this digest is still there.
func (x *outside) convert(content []byte, sum digest.Sum) (external.Converted, error) {
	if t, found := x.takeTrial(sum); found {
		return t.result, t.err
	}
	held, found := x.fromSpool(fact{sum, "converted"})
	if !found {
		return x.programs.Convert(x.ctx, content)
	}
	h, err := external.ReadHeader(bytes.NewReader(content), int64(len(content)))
	last := len(held) - 1
	return external.Converted{Header: h, File: held[:last], By: external.Program(held[last])}, err
}

func (x *outside) takeTrial(sum digest.Sum) (taken *trial, found bool) {
	x.lock.Lock()
	defer x.lock.Unlock()
	for _, t := range x.trials {
		if t.of == sum {
			taken = &trial{result: t.result, err: t.err}
			t.of, t.result = digest.Sum{}, external.Converted{}
			return taken, true
		}
	}
	return nil, false
}

// mostHeld bounds the bytes that hold adds to the spool. Further files are converted again.
const mostHeld = 4 << 30

// hold keeps a large result for this reading, if there is room.
func (x *outside) hold(f fact, compute func() []byte) {
	if x.held.Load() < mostHeld {
		value := compute()
		x.held.Add(int64(len(value)))
		x.toSpool(f, value)
	}
}

// remember keeps a small result for this reading, and in the photo cache for later ones.
func (x *outside) remember(f fact, value []byte) {
	x.toSpool(f, value)
	if cache := x.cache(); cache != nil {
		cache.Put(cache.Key(append(f.of[:], f.what...)), value)
	}
}

func (x *outside) recall(f fact) (value []byte, found bool) {
	if value, found = x.fromSpool(f); found || x.cache() == nil {
		return value, found
	}
	value = x.cache().Get(x.cache().Key(append(f.of[:], f.what...)))
	return value, value != nil
}

func (x *outside) toSpool(f fact, value []byte) {
	if x.spool == nil {
		return
	}
	k := x.keep(value)
	x.lock.Lock()
	defer x.lock.Unlock()
	x.kept[f] = k
}

func (x *outside) fromSpool(f fact) (value []byte, found bool) {
	x.lock.Lock()
	k := x.kept[f]
	x.lock.Unlock()
	if !k.there {
		return nil, false
	}
	value = make([]byte, k.size)
	_, err := x.spool.ReadAt(value, k.offset)
	return value, err == nil
}

// noteConverters says which converters have read the files. For files without one it returns an error, or
// what to install if they may be left out.
func (s *List) noteConverters(o dataset.Options) (install string, _ error) {
	var tally external.Tally
	for i := range s.Files {
		tally.Add(s.Files[i].Path, s.Files[i].by, s.Files[i].err)
	}
	s.Notes.Add(tally.Note())
	missing := tally.Missing()
	readable, _ := s.Count(func(f *File) bool { return f.err == nil })
	switch {
	case missing == nil:
		return "", nil
	case readable == 0:
		return "", fmt.Errorf("%s: %w", s.Root, missing)
	case !o.SkipsIntact(): // each machine would get another set
		return "", fmt.Errorf("%s: %w; or leave them out with %s", s.Root, missing, s.excludingUnconverted())
	case o.Summary == nil: // otherwise a finding says it
		s.Notes.Add(notice.Notef("missing_converter", "%v", missing))
	}
	return dataset.Escape(missing).Error(), nil
}
