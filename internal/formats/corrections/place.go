package corrections

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"convoy/internal/system/audience"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
)

// None is the value of --corrections that reads no table.
const None = "none"

// levelsAbove is how many folders above a set's are searched, as for photos/images/test.
const levelsAbove = 2

// A Place is where a table is, or will be, on this machine.
type Place struct {
	Path  string
	scope scope
	set   string // a new table is as readable as this folder or file
}

// Around returns the tables on this machine that have rows about the set in dir, the outermost first.
// dir is a folder, an archive, or a file whose images lie beside it. named is the value of
// --corrections: a table that it names is the only one.
func Around(dir, named string) (tables []*Table, _ error) {
	places, err := placesOf(dir, named)
	if err != nil {
		return nil, err
	}
	for i, p := range places {
		if _, err := os.Stat(p.Path); err != nil && named == "" { // also in a folder that the user may not read
			continue
		}
		t, err := p.open()
		above := i < len(places)-1
		switch {
		case above && errors.Is(err, fs.ErrPermission):
		case errors.Is(err, fs.ErrNotExist):
			return nil, missingTable(p.Path)
		case err != nil:
			return nil, err
		case len(t.byFile) > 0:
			tables = append(tables, t)
		}
	}
	return tables, nil
}

func missingTable(path string) error {
	return fmt.Errorf("--corrections: there is no %s: name a table with the columns file and label, or add --corrections none", platform.Quote(path))
}

var errNone = errors.New("the run was trained with --corrections none: train without it")

// Of returns the place for further corrections of a set: its outermost table, or a new one in its
// folder. The arguments are those of Around.
func Of(dir, named string) (Place, error) {
	if named == None {
		return Place{}, errNone
	}
	if _, err := os.Stat(dir); err != nil {
		return Place{}, fmt.Errorf("the data set is not at %s on this machine: put it back, or train again where it is", platform.Quote(dir))
	}
	places, err := placesOf(dir, named)
	if err != nil {
		return Place{}, err
	}
	last := len(places) - 1
	for _, p := range places[:last] {
		if t, err := p.open(); err == nil && len(t.byFile) > 0 {
			return p, nil
		}
	}
	return places[last], nil
}

// placesOf lists where a set's tables may be, the outermost first.
func placesOf(dir, named string) (places []Place, _ error) {
	root, err := filepath.Abs(dir)
	if err != nil || named == None {
		return nil, err
	}
	folder := root
	info, missing := os.Stat(root)
	if missing == nil && !info.IsDir() {
		folder = filepath.Dir(root)
		if _, packed := paths.ArchiveStem(filepath.Base(root)); !packed {
			root = folder
		}
	}
	if named != "" {
		table, err := filepath.Abs(named)
		return []Place{placeAt(table, root, true)}, err
	}
	for level := 0; missing == nil && level <= levelsAbove; level++ {
		places = append([]Place{placeAt(filepath.Join(folder, FileName), root, false)}, places...)
		if folder == filepath.Dir(folder) {
			break
		}
		folder = filepath.Dir(folder)
	}
	return places, nil
}

func placeAt(table, root string, named bool) Place {
	s := Scope{Root: Key(root), Named: named}
	if set, err := filepath.Rel(filepath.Dir(table), root); err == nil && set != "." && filepath.IsLocal(set) {
		s.Set = filepath.ToSlash(set)
	}
	return Place{table, s, root}
}

// NotAFile is the error for a folder or a pipe in the place of a table.
func NotAFile(path string) error {
	return fmt.Errorf("%s is not a file: want a table of corrections", platform.Quote(path))
}

func (p Place) open() (*Table, error) {
	if info, err := os.Stat(p.Path); err == nil && !info.Mode().IsRegular() { // a pipe would wait
		return nil, NotAFile(p.Path)
	}
	f, err := os.Open(p.Path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	return parseIn(f, p.Path, p.scope)
}

// Read returns the table, which is empty if its file does not exist yet.
func (p Place) Read() (*Table, error) {
	t, err := p.open()
	if errors.Is(err, fs.ErrNotExist) {
		return emptyTable(p.Path, p.scope), nil
	}
	return t, err
}

// Update reads the table, lets change edit it, and replaces the file. Processes take turns, so none
// undoes another's change. An editor takes no lock: if it saves meanwhile, Update begins again.
func (p Place) Update(change func(*Table) error) error {
	if target, err := filepath.EvalSymlinks(p.Path); err == nil {
		p.Path = target
	}
	unlock, err := lock(filepath.Join(filepath.Dir(p.Path), "."+filepath.Base(p.Path)+".lock"))
	if err != nil {
		return p.unwritable(err)
	}
	defer unlock()
	const attempts = 5
	for range attempts {
		if err = p.replace(change); !errors.Is(err, errEdited) {
			break
		}
	}
	return err
}

var errEdited = errors.New("another program is writing it")

func (p Place) replace(change func(*Table) error) error {
	before, missing := os.Stat(p.Path)
	if missing == nil && before.Mode()&0o222 == 0 { // a rename would ignore that
		return p.unwritable(fs.ErrPermission)
	}
	t, err := p.Read()
	if err == nil {
		err = change(t)
	}
	if err != nil {
		return err
	}
	readers := audience.Everyone.Replacing(p.Path)
	if missing != nil {
		readers = audience.For(p.Path, p.set)
	}
	err = readers.Replace(p.Path, func(f *os.File) error {
		if missing == nil {
			_ = f.Chmod(before.Mode().Perm()) // a shared table stays shared under any umask, unless the mount refuses
		}
		if err := cmp.Or(t.write(f), platform.ExplainSync(f.Sync())); err != nil { // the slow part comes before the check
			return err
		}
		now, gone := os.Stat(p.Path)
		if (gone == nil) != (missing == nil) || gone == nil && !sameVersion(before, now) {
			return errEdited
		}
		return nil
	})
	if err = cmp.Or(err, platform.SyncFolder(filepath.Dir(p.Path))); err != nil {
		return p.unwritable(err)
	}
	return nil
}

func sameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

func (p Place) unwritable(err error) error {
	remedy := "make it and its folder writable, close it in other programs, or train with --corrections FILE to keep the table elsewhere"
	if platform.Full(err) {
		remedy = "free some space"
	}
	return fmt.Errorf("%s cannot be written: %w: %s", platform.Quote(p.Path), err, remedy)
}

// lock waits for a lock file, and removes it afterwards. On a disk without locks the last writer wins.
func lock(path string) (unlock func(), _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
		if err != nil {
			return nil, err
		}
		if !errors.Is(platform.AwaitLock(ctx, f), platform.ErrLocked) && isAt(f, path) {
			return func() {
				_ = os.Remove(path) // Windows keeps an open file, which does no harm
				_ = f.Close()       // nothing was written
			}, nil
		}
		_ = f.Close() // likewise
	}
	return nil, platform.ErrLocked
}

// isAt reports whether an open file still has its name: the last holder of a lock removes that.
func isAt(f *os.File, path string) bool {
	open, err := f.Stat()
	named, missing := os.Stat(path)
	return err == nil && missing == nil && os.SameFile(open, named)
}
