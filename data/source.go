package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"convoy/data/imagefile"
	"convoy/digest"
)

// FormatAuto detects the format of a set's files.
const FormatAuto = "auto"

// formats lists the formats in the order in which they are tried. Add a new
// format here. A folder of images can hold any file, so it comes last.
func formats() []format {
	return []format{idxFormat, cifar10Format, cifar100Format, numpyFormat, csvFormat, folderFormat}
}

// A format is one of the forms in which a set's files are distributed. Each
// format has its own file in this package.
type format struct {
	name string
	// files describes the files of this format, for the error if no format
	// matches.
	files string
	// detect reports whether the files at a place have this format.
	detect func(at place) bool
	// read reads the set called name. If it returns no test examples, some of each
	// class are set aside: then the training examples must implement labelled, as
	// held does.
	read func(ctx context.Context, name string, at place, o Options) (source, error)
	// loose means that folders of images may also contain such files, with
	// features or measurements of the images.
	loose bool
}

// Formats lists the valid values of Options.Format.
func Formats() []string {
	names := []string{FormatAuto}
	for _, f := range formats() {
		names = append(names, f.name)
	}
	return names
}

// openSource finds the set called name in dir. After it succeeds, close the
// source's bulk.
func openSource(ctx context.Context, name, dir string, o Options) (source, error) {
	begin(o.Progress, StageList, 0)
	o.bulk = newBulk(ctx, o.Scratch)
	o.bulk.progress = o.Progress
	s, err := findSource(ctx, name, dir, o)
	if err == nil && s.test != nil && o.Validation != 0 {
		err = fmt.Errorf("%s has its own test examples: leave out the validation part", dir)
	}
	if err = cmp.Or(o.bulk.failed, err); err != nil {
		return source{}, errors.Join(fmt.Errorf("data set %q: %w", name, err), o.bulk.close())
	}
	s.about.Name, s.bulk, s.progress = name, o.bulk, o.Progress
	if s.test == nil {
		whole := s
		if s = s.setAside(o); s.test.Len() == 0 {
			s = whole.setAnyAside(o)
		}
	}
	if o.Shuffle {
		s = s.shuffle(o.Seed)
	}
	return s, nil
}

func findSource(ctx context.Context, name, dir string, o Options) (source, error) {
	if err := o.check(); err != nil {
		return source{}, err
	}
	if !validName(name) {
		return source{}, errors.New("want a name of 1 to 64 characters of a to z, 0 to 9 and -")
	}
	at, f, err := detect(dir, o.Format)
	if err != nil {
		return source{}, err
	}
	if (o.Height != 0 || o.SkipBroken || o.RGB) && f.name != FormatFolder {
		return source{}, fmt.Errorf("%s holds a set of format %s: resizing, RGB and leaving out broken files are for folders of images", dir, f.name)
	}
	if o.TestSplit != "" && f.name != FormatFolder {
		return source{}, fmt.Errorf("%s holds a set of format %s: a test split is chosen among folders of images", dir, f.name)
	}
	if o.Coarse && f.name != FormatCIFAR100 {
		return source{}, fmt.Errorf("%s holds a set of format %s: coarse classes are CIFAR-100's", dir, f.name)
	}
	return f.read(ctx, name, at, o)
}

// detect finds a set's files, in dir or in folders inside it, and their format.
// For a folder of images it returns dir itself, because that reader searches
// the inner folders with its own rules.
func detect(dir, want string) (place, format, error) {
	root, err := placeOf(dir)
	if err != nil {
		return place{}, format{}, err
	}
	list := formats()
	if want != "" && want != FormatAuto {
		list = slices.DeleteFunc(list, func(f format) bool { return f.name != want })
	}
	found := find(root, slices.DeleteFunc(slices.Clone(list), func(f format) bool { return f.name == FormatFolder }), maxWrappers)
	if slices.ContainsFunc(found, func(l located) bool { return l.format.loose && l.format.name != want }) && hasPictures(root, maxWrappers) {
		found = slices.DeleteFunc(found, func(l located) bool { return l.format.loose })
	}
	switch {
	case len(found) == 1:
		return found[0].at, found[0].format, nil
	case len(found) > 1:
		var names []string
		for _, f := range found {
			names = append(names, f.at.path)
		}
		return place{}, format{}, fmt.Errorf("%s holds several data sets: name the folder of one of them: %s", dir, firstOf(names))
	case len(list) == 1 && list[0].name == want: // its reader reports what is missing
		return root, list[0], nil
	case root.named == "" && isImages(root):
		return root, folderFormat, nil
	}
	if err := notRead(root); err != nil {
		return place{}, format{}, err
	}
	if root.named == "" && slices.ContainsFunc(root.files, imagefile.HasEnding) { // the reader of folders reports that the folders of classes are missing
		return root, folderFormat, nil
	}
	var files []string
	for _, f := range formats() {
		files = append(files, f.files)
	}
	return place{}, format{}, fmt.Errorf("%s holds no set: want %s, or what `coordinator data import` wrote", dir, strings.Join(files, ", "))
}

// located is a place and the format of its files.
type located struct {
	at     place
	format format
}

// find looks for a set at a place. If there is none, it looks in the folders there, down
// to the given depth.
func find(at place, list []format, depth int) (found []located) {
	for _, f := range list {
		if f.detect(at) {
			return []located{{at, f}}
		}
	}
	if depth == 0 || len(at.folders) > maxWrapped {
		return nil
	}
	for _, name := range at.folders {
		// A folder that cannot be listed is skipped. If nothing else is found, the reader
		// of folders of images reports why.
		if inner, err := placeOf(at.join(name)); err == nil {
			found = append(found, find(inner, list, depth-1)...)
		}
	}
	return found
}

// hasPictures reports whether a folder inside a place holds pictures, down to
// the given depth.
func hasPictures(at place, depth int) bool {
	if depth == 0 {
		return false
	}
	return slices.ContainsFunc(at.folders, func(name string) bool {
		inner, err := placeOf(at.join(name))
		return err == nil && (slices.ContainsFunc(inner.files, imagefile.HasEnding) || hasPictures(inner, depth-1))
	})
}

// resident reads the whole set into memory.
func (s source) resident(ctx context.Context) (*Set, error) {
	var lock sync.Mutex
	parts := map[string][]byte{}
	m, err := s.build(ctx, func(_ int, shard Shard, b []byte) error {
		lock.Lock()
		defer lock.Unlock()
		parts[shard.SHA256] = b
		return nil
	})
	if err != nil {
		return nil, err
	}
	return FromShards(m, func(sha digest.Sum) ([]byte, error) { return parts[sha.String()], nil })
}

// large reads the whole set once for its manifest, and again when examples are
// needed.
func (s source) large(ctx context.Context, memory int64) (*Set, error) {
	m, err := s.build(ctx, func(int, Shard, []byte) error { return nil })
	if err != nil {
		return nil, err
	}
	set, err := openLarge(m, memory, ownFiles{s, m})
	if err == nil {
		set.bulk = s.bulk
	}
	return set, err
}
