package decode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"convoy/internal/data/dataset"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text"
)

// inaccessible reports whether the system has refused a file, as for a permission or a failing disk. That says
// nothing about its content. A link that leads nowhere has none.
func (f File) inaccessible() bool {
	errno, is := errors.AsType[syscall.Errno](f.err)
	return is && !errors.Is(errno, fs.ErrNotExist) && errno != syscall.ELOOP
}

func (f File) lacksConverter() bool { return errors.As(f.err, new(external.Missing)) }

// damaged reports whether a file is unreadable for a reason of its own, and so on every machine.
func (f File) damaged() bool {
	return f.err != nil && !f.inaccessible() && !f.lacksConverter() && !external.Stops(f.err)
}

// loadAgain is load for a file that has failed once, perhaps because a converter was killed. It first reads
// all bytes, because a decoder may take a failing disk for a file that ends early.
func (c conversion) loadAgain(files fs.FS, name string) ([]byte, read, error) {
	err := tree.WithFile(files, name, func(file *io.SectionReader) error {
		_, err := io.Copy(io.Discard, io.LimitReader(file, MaxImageFile))
		return err
	})
	if err != nil {
		return nil, read{}, err
	}
	return c.load(files, name)
}

// convertIntact is convertAll in which damaged files have no say. Only decoding finds them, and by then their
// headers have helped to choose the size and the window. So it chooses again without them, and decodes
// again if the choice changes. The damaged files end up last.
func (s *List) convertIntact(ctx context.Context, o dataset.Options, keep func([]byte) decoded) (to conversion, _ error) {
	o.SkipBroken = false // which would leave out intact files of another depth
	var damaged []File
	defer func() { s.Files = append(s.Files, damaged...) }()
	setAside := func(found []File, is func(File) bool) bool {
		var rest []File
		for i, f := range found {
			if is(f) {
				damaged = append(damaged, f)
			} else {
				rest = append(rest, s.Files[i])
			}
		}
		s.Files = rest
		return len(rest) < len(found)
	}
	for decodedWith := ""; len(s.Files) > 0; {
		var objection error // to the files as a whole
		if to, objection = s.clone().chooseSize(ctx, o); objection == nil && to.settings() != decodedWith {
			decodedWith = to.settings()
			if err := s.decodeAll(ctx, to, o, keep); err != nil {
				return to, err
			}
			if setAside(s.Files, func(f File) bool { return f.damaged() && f.depth() == imagefile.Plain }) {
				continue
			}
		}
		tried := s.clone()
		if objection == nil {
			to.Values, objection = tried.decodeDeep(ctx, to, o, keep)
		}
		if objection != nil { // a damaged file may be the only one of its size or depth
			if err := tried.probe(ctx, o); err != nil {
				return to, err
			}
		}
		if !setAside(tried.Files, File.damaged) {
			*s = *tried
			return to, objection
		}
	}
	return to, nil
}

func (s *List) clone() *List {
	c := *s
	c.Files, c.Notes = slices.Clone(s.Files), slices.Clone(s.Notes)
	return &c
}

// probe decodes the files only to find their errors.
func (s *List) probe(ctx context.Context, o dataset.Options) error {
	o.PhotoCache = ""
	to := conversion{Form: dataset.Form{Background: imagefile.White, Values: o.Values.Or(anyWindow)}, outside: s.outside}
	return s.decodeAll(ctx, to, o, func([]byte) decoded { return decoded{} })
}

// remedies says what makes the intact ones of the unreadable files readable, and whether there are
// others. install is for those that lack a converter.
func (s *List) remedies(install string) (all []string, damaged bool) {
	if install != "" {
		all, damaged = []string{install}, true
	}
	for _, f := range s.Files {
		remedy := ""
		switch {
		case f.err == nil:
			continue
		case f.depth() != imagefile.Plain:
			remedy = "for the images with more than 8 bits, add --intensity LOW:HIGH or --intensity full"
		case errors.Is(f.err, imagefile.ErrBands):
			remedy = "choose bands that all images have with --bands"
		case errors.Is(f.err, imagefile.ErrTransparent):
			remedy = "for the images with transparent pixels, add --background white or --background black"
		default:
			damaged = true
		}
		if remedy != "" && !slices.Contains(all, remedy) {
			all = append(all, remedy)
		}
	}
	return all, damaged
}

func describe(files []File) []string {
	return lists.Map(files, func(f File) string { return fmt.Sprintf("%s (%v)", f.Path, f.err) })
}

// leaveOutBroken removes the files that could not be read, and returns them as a list and as a count. It
// returns an error without SkipBroken.
func (s *List) leaveOutBroken(o dataset.Options) (skipped []string, _ []dataset.LeftOut, _ error) {
	if n, first := s.Count(func(f *File) bool { return errors.Is(f.err, imagefile.ErrTransparent) }); n > 0 && !o.SkipsIntact() {
		return nil, nil, fmt.Errorf("%s in %s %s transparent pixels, such as %s: choose the colour behind them with --background white or --background black",
			text.NumberOf(n, "image"), s.Root, dataset.Plural(n, "has", "have"), first)
	}
	broken := lists.Where(s.Files, func(f File) bool { return f.err != nil })
	skipped, refused := describe(broken), describe(lists.Where(broken, File.inaccessible))
	switch all := len(broken) == len(s.Files); {
	case len(broken) == 0:
		return nil, nil, nil
	case all && !slices.ContainsFunc(broken, func(f File) bool { return f.err.Error() != broken[0].err.Error() }):
		return nil, nil, fmt.Errorf("%s: no image can be read, such as %s", s.Root, skipped[0])
	case all:
		return nil, nil, fmt.Errorf("%s: no image can be read: %s", s.Root, dataset.FirstOf(skipped))
	case len(refused) > 0 && !o.SkipsIntact():
		return nil, nil, fmt.Errorf("%d of %d files in %s cannot be read on this machine, and may be intact: %s: check their permissions and their disk, or name them with --exclude",
			len(refused), len(s.Files), s.Root, dataset.FirstOf(refused))
	}
	before := *s
	s.Files = lists.Where(s.Files, func(f File) bool { return f.err == nil })
	if err := s.checkLost(&before, o); err != nil {
		return nil, nil, err
	} else if !o.SkipBroken {
		return nil, nil, fmt.Errorf("%d of %d files in %s cannot be read: %s: repair or remove them, or leave them out with `--skip-broken`",
			len(broken), len(before.Files), s.Root, dataset.FirstOf(skipped))
	}
	names := lists.Map(broken, File.Name)
	leftOut := dataset.LeftOutSkipped(dataset.Unreadable, names, len(s.Files), s.depleted(&before))
	// Values that no file has would be part of the digest. An import of classes keeps its released digest.
	if o.OnlyDamaged || len(s.Classes) == 0 {
		s.Relabel(lists.Map(s.Files, func(f File) target.Value { return s.Targets.Value(f.Label) }))
	}
	return skipped, leftOut, s.checkAside(o)
}

// checkLost returns an error if a split, or a class in training, had images before and has none.
func (s *List) checkLost(before *List, o dataset.Options) error {
	had := before.Counts()
	for class, n := range s.Counts() {
		if n == 0 && had[class] > 0 && !o.Whole {
			lost := lists.Where(before.Files, func(f File) bool { return f.Split == dataset.Train && before.hasClass(f, class) })
			return fmt.Errorf("%s: no training image of class %s can be read, such as %s: repair them, or remove the class", s.Root, s.Classes[class], describe(lost[:1])[0])
		}
	}
	for _, held := range [][3]string{{dataset.Val, "validation", s.ValFolder}, {dataset.Test, "test", s.TestFolder}} {
		if s.InSplit(held[0]) == 0 && before.InSplit(held[0]) > 0 {
			what := "them"
			if held[2] != "" {
				what = "the folder " + held[2]
			}
			return fmt.Errorf("%s: no %s image can be read: repair them, or remove %s", s.Root, held[1], what)
		}
	}
	return nil
}

func (s *List) hasClass(f File, class int) bool {
	return slices.Contains(s.Targets.ClassesOf(f.Label), int32(class))
}

// depleted describes the classes that have lost most of their training images.
func (s *List) depleted(before *List) (classes []string) {
	had := before.Counts()
	for class, n := range s.Counts() {
		if 2*n < had[class] {
			classes = append(classes, fmt.Sprintf("%d of %d in class %.60s", had[class]-n, had[class], s.Classes[class]))
		}
	}
	return classes
}

// excludingUnconverted returns the flag that leaves out the files without a converter.
func (s *List) excludingUnconverted() string {
	patterns := map[string]bool{}
	of := func(f File) string { return "*" + tree.Literal(filepath.Ext(f.Path)) }
	for _, f := range lists.Where(s.Files, File.lacksConverter) {
		patterns[of(f)] = true
	}
	if patterns["*"] || slices.ContainsFunc(s.Files, func(f File) bool { return f.err == nil && patterns[of(f)] }) {
		return "--exclude" // their endings do not tell them from the others
	}
	return "`" + tree.Excluding(strings.Join(slices.Sorted(maps.Keys(patterns)), ",")).String() + "`"
}
