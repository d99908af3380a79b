package formats

import (
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"convoy/internal/data/bucket"
	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/dicomfile"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/tree"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// WalkedImage is data.Image, with what the walk has learnt about its file.
type WalkedImage struct {
	Name, Path string
	Root       string // the path of the walk that leads to the image
	Content    []byte
	Pixels     image.Image
	Info       fs.FileInfo // of the file, also in an archive; it may be nil
}

// Walk finds images without their labels, for data.Images. Of folders on the disk it holds only the
// names in those that it is in: little more than their bytes.
type Walk struct {
	Note func(string)
	// Found, unless it is nil, gets each image file and each container outside of archives, and the
	// path of the walk that leads to it. It does not get those that have Vanished.
	Found func(root, path string)
	// Further images are yielded also beside others. Without it, they are only where there are no others.
	Further bool
	// Output is a folder that the command copies images to, or nil. It is skipped.
	Output fs.FileInfo
	// These recognise and open the folder of an imported set.
	IsImported   func(dir string) bool
	OpenImported func(dir string) (dataset.Set, error)

	System *bucket.Files // reads S3 too; nil for only the disk

	scratch  string // as in dataset.Options
	counting bool   // containers are yielded by name, and not opened; the order is any
	onePath  bool   // the user cannot name further paths
}

// These mark the errors for a path without any image, and for one with only images that are not read.
var (
	errEmpty   = errors.New("no images")
	errForeign = errors.New("only other formats")
)

// newTree is tree.New with the walk's access to S3.
func (o Walk) newTree(b *tree.Spool) *tree.Tree {
	t := tree.New(b)
	t.System = o.System
	return t
}

// Images yields the images at the paths, in their order.
func (o Walk) Images(ctx context.Context, paths []string) iter.Seq2[WalkedImage, error] {
	return func(yield func(WalkedImage, error) bool) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		w := &walker{Walk: o, ctx: ctx, stop: stop, yield: yield, files: o.newTree(nil)}
		for _, path := range paths {
			if ctx.Err() == nil {
				w.root(path)
			}
		}
	}
}

// Files is a quick form of Images, in any order. It opens no container, and yields one without a Path.
func (o Walk) Files(ctx context.Context, paths []string) iter.Seq2[WalkedImage, error] {
	o.Note, o.counting = func(string) {}, true
	return o.Images(ctx, paths)
}

// Vanished reports whether a file on the disk has failed with err because the file or its disk has
// gone. Otherwise the fault is the file's own, such as a bad sector or a missing permission.
func Vanished(path string, err error) bool {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESTALE) {
		return true
	}
	dir, err := os.Open(filepath.Dir(path))
	if err == nil {
		_, err = dir.Readdirnames(1)
		_ = dir.Close() // only read
	}
	return err != nil && !errors.Is(err, fs.ErrPermission)
}

// Count returns the length of the sequence of Images, or 0 if it would have to open a container.
func (o Walk) Count(ctx context.Context, paths []string) (n int) {
	for m, err := range o.Files(ctx, paths) {
		n++
		if err == nil && m.Path == "" {
			return 0
		}
	}
	return n
}

// walker is a Walk under way. Its context also ends when the consumer stops.
type walker struct {
	Walk
	ctx    context.Context
	stop   func()
	yield  func(WalkedImage, error) bool
	files  *tree.Tree
	count  int // of what was yielded
	failed int // of count

	present string      // the path that is being walked
	left    tree.Passed // below the present path
	crowded bool        // the container that is open lies beside other images or containers
}

// give yields an image or an error. It returns an error if the walk has ended.
func (w *walker) give(m WalkedImage, err error) error {
	if err != nil {
		m, err = WalkedImage{Name: m.Name}, dataset.Escape(err)
		w.failed++
	}
	m.Root = w.present
	w.count++
	if w.ctx.Err() == nil && !w.yield(m, err) {
		w.stop()
	}
	return w.ctx.Err()
}

// Note tells the user about something that is not used.
func (w *walker) Note(text string) { w.Walk.Note(text) }

// Fail yields the reason why a path cannot be read.
func (w *walker) Fail(path string, err error) {
	_ = w.give(WalkedImage{Name: path}, err) // the loops watch the context
}

func (w *walker) inArchive() bool { return len(w.files.Mounts) > 0 }

func (w *walker) found(path string) {
	if w.Found != nil && !w.inArchive() {
		w.Found(w.present, path)
	}
}

func (w *walker) root(path string) {
	w.present = path
	before := w.count
	w.left = tree.Passed{}
	info, err := w.System.Stat(path)
	switch {
	case err != nil && objects.IsAddress(path):
		w.Fail(path, errors.New("images are not read from S3 here: copy them to a folder"))
	case err == nil && w.skips(path, info):
	case err == nil && info.IsDir():
		if w.search(path); w.count == before {
			w.failEmpty(path, fmt.Errorf("folder %s has no images: name an image file", path))
		}
	case err != nil || !info.Mode().IsRegular() || imagefile.Recognise(w.files.Open, path).Standing >= imagefile.Foreign:
		w.file(path, info)
	default:
		c, is := w.containerAt(path)
		if !is {
			w.file(path, info) // reading it says what is wrong
		} else if w.open(c); w.count == before {
			w.failEmpty(path, fmt.Errorf("%s has no images: %s", path, c.Want))
		}
	}
	for _, note := range w.left.Notes("to read them, put them into a folder of their own" + text.If(!w.onePath, ", or name them")) {
		if w.ctx.Err() == nil {
			w.Note(note.String())
		}
	}
}

// skips reports whether a path is the Output, and tells the user.
func (w *walker) skips(path string, info fs.FileInfo) bool {
	is := w.Output != nil && os.SameFile(info, w.Output)
	if is {
		w.Note(path + " gets the copies, so it is not read")
	}
	return is
}

// failEmpty yields the error for a path without images, or names the formats that it has instead.
func (w *walker) failEmpty(path string, err error) {
	if w.left.Foreign() == 0 {
		w.Fail(path, failure.Mark(err, errEmpty))
		return
	}
	w.Fail(path, failure.Mark(w.left.Error(path), errForeign))
	w.left = tree.Passed{}
}

// passed has the entries of a search that are not images.
type passed struct {
	images bool     // the search has found some
	paths  []string // all others until then; afterwards only archives, Parquet files and imported sets
	// further has the imagefile.Further images, unless the walk yields them as they come.
	further []furtherImage
}

type furtherImage struct {
	path string
	info fs.FileInfo
	kind imagefile.Kind
}

// search yields the images below a folder. As in training, containers count only if there are none:
// a set often lies beside the archive that it came from.
func (w *walker) search(path string) {
	var p passed
	w.entry(path, nil, &p)
	var rows, archives []container
	for _, other := range p.paths {
		if w.ctx.Err() != nil || p.images && (w.counting || !w.isPlainContainer(other)) || w.isPackedCopy(other) {
			continue
		}
		if c, is := w.containerAt(other); is && w.files.IsArchive(other) {
			archives = append(archives, c)
		} else if is && !(p.images && w.hasOnlyLabels(c)) {
			rows = append(rows, c)
		}
	}
	var left []string
	crowded := w.crowded
	w.crowded = crowded || p.images || len(rows)+len(archives) > 1
	for _, group := range [][]container{rows, archives} {
		before := w.count
		for _, c := range group {
			if p.images && !w.inArchive() { // nobody can name what is in an archive
				left = append(left, c.path)
			} else {
				w.open(c)
			}
		}
		p.images = p.images || w.count > before
	}
	w.crowded = crowded
	for _, f := range p.further {
		if p.images || crowded {
			w.left.Add(f.path, f.kind)
		} else if w.ctx.Err() == nil {
			w.further(f)
		}
	}
	if n := len(left); n > 0 && w.ctx.Err() == nil {
		remedy := text.If(!w.onePath, ": name "+dataset.Plural(n, "it", "them")+" too")
		w.Note(fmt.Sprintf("%s %s not opened, since %s has other images%s", dataset.FirstOf(left), dataset.Plural(n, "is", "are"), path, remedy))
	}
}

func (w *walker) folder(path string, info fs.FileInfo, around []fs.FileInfo, p *passed) {
	if slices.ContainsFunc(around, func(outer fs.FileInfo) bool { return tree.SameFile(outer, info) }) {
		w.Note(path + " leads back to a folder around it and is not followed")
		return
	}
	names, err := w.list(path, p)
	around = append(around, info)
	for name := range names {
		if w.ctx.Err() != nil {
			break
		}
		w.entry(filepath.Join(path, name), around, p)
	}
	if cause, ok := errors.AsType[*fs.PathError](err); ok && cause.Path == path {
		err = cause.Err
	}
	if err != nil {
		w.Fail(path, fmt.Errorf("folder %s: %w", path, err))
	}
}

// list returns a folder's names in bytewise order. Unlike os.ReadDir it can be cancelled, and keeps
// only the names.
func (w *walker) list(path string, p *passed) (iter.Seq[string], error) {
	var names platform.NameList
	add := func(entries []fs.DirEntry) {
		for _, e := range entries {
			switch name, regular := e.Name(), e.Type().IsRegular(); {
			case paths.IsJunk(name, !regular):
			case w.counting && regular && imagefile.HasEnding(name): // a count needs neither order nor Stat
				p.images = true
				w.found(filepath.Join(path, name))
				_ = w.give(WalkedImage{Path: name}, nil) // the loops watch the context
			default:
				names.Add(name)
			}
		}
	}
	if w.inArchive() || w.System != nil && bucket.Has(path) {
		entries, err := w.files.ReadDir(path)
		add(entries)
		return names.Sorted, err
	}
	dir, err := os.Open(path)
	if err != nil {
		return names.Sorted, err
	}
	defer func() { _ = dir.Close() }() // only read
	for w.ctx.Err() == nil {
		entries, err := dir.ReadDir(512)
		if errors.Is(err, io.EOF) {
			return names.Sorted, nil
		} else if err != nil {
			return platform.NameList{}.Sorted, err
		}
		add(entries)
	}
	return platform.NameList{}.Sorted, w.ctx.Err()
}

func (w *walker) entry(path string, around []fs.FileInfo, p *passed) {
	switch info, err := w.files.Stat(path); {
	case err != nil && imagefile.HasEnding(path):
		if !Vanished(path, err) {
			w.found(path)
		}
		w.file(path, nil)
	case errors.Is(err, fs.ErrNotExist):
		w.Note("the link " + path + " leads nowhere and is not used")
	case err != nil:
		w.Note(fmt.Sprintf("%s is not used: %v", path, errors.Unwrap(err)))
	case w.skips(path, info):
	case info.IsDir():
		if w.IsImported(path) {
			p.paths = append(p.paths, path)
			defer func(outer tree.Passed) { w.left = outer }(w.left) // its shards are not left out
			w.left = tree.Passed{}
		}
		w.folder(path, info, around, p)
	case !info.Mode().IsRegular():
		w.Note(path + " is a pipe, a socket or a device, not a file, and is not used")
	default:
		w.regular(path, info, imagefile.Recognise(w.files.Open, path), p)
	}
}

func (w *walker) regular(path string, info fs.FileInfo, kind imagefile.Kind, p *passed) {
	switch kind.Standing {
	case imagefile.Usual:
		p.images = true
		w.file(path, info)
		return
	case imagefile.Further:
		if w.Further {
			p.images = w.further(furtherImage{path, info, kind}) || p.images
			return
		}
		p.further = append(p.further, furtherImage{path, info, kind})
	case imagefile.Foreign, imagefile.Unknown:
		if _, is := w.containerAt(path); !is {
			w.left.Add(path, kind)
			return
		}
	}
	if !p.images || w.isPlainContainer(path) {
		p.paths = append(p.paths, path)
	}
}

// further yields a file unless it is a DICOM file without pixels, and reports whether it has.
func (w *walker) further(f furtherImage) bool {
	if f.kind.Name == imagefile.DICOM {
		if _, noImage := dicomfile.Describe(w.files, f.path); noImage {
			w.left.Add(f.path, imagefile.Kind{Name: imagefile.DICOM})
			return false
		}
	}
	w.file(f.path, f.info)
	return true
}

// file yields an image file. The consumer reads those on the disk, on several cores.
func (w *walker) file(path string, info fs.FileInfo) {
	if info != nil {
		w.found(path)
	}
	m := WalkedImage{Name: path, Info: info}
	if !w.inArchive() {
		m.Path = path
	} else if err := tree.WithFile(w.files, path, func(file *io.SectionReader) error {
		if file.Size() > decode.MaxImageFile {
			return fmt.Errorf("more than %d bytes: unpack it", decode.MaxImageFile)
		}
		m.Content = make([]byte, file.Size())
		_, err := io.ReadFull(file, m.Content)
		return err
	}); err != nil {
		w.Fail(path, fmt.Errorf("image %s: %w", path, err))
		return
	}
	_ = w.give(m, nil) // the loops watch the context
}
