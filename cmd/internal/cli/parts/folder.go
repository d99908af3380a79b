package parts

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"convoy/digest"
	"convoy/internal/system/platform"
)

// A folder has the parts of one output with one set of settings. For the output NAME:
//
//	.NAME.parts/SETTINGS/settings.txt           Job.Settings, for people
//	.NAME.parts/SETTINGS/ID.ALLOCATION.part     a finished part that this allocation has computed or checked
//	.NAME.parts/SETTINGS/ID.ALLOCATION-N        the Nth claim of an allocation, with the results so far
//	.NAME.parts/SETTINGS/ID.old                 a part with a damaged or outdated result
//	.NAME.parts/SETTINGS/list.ALLOCATION-N      the view of task N: its images and its settings
//	.NAME.parts/SETTINGS/join.ALLOCATION-N      the Nth claim to join the parts
//	.NAME.parts/SETTINGS/join.ALLOCATION-N.d/   the output until it is whole
//	.NAME.done                                  a receipt, after tasks have made the output
//
// The names are hidden, so that no walk enters them if the output lies among the images.
type folder struct {
	stem     string // the path of .NAME
	settings string
	dir      string
}

const (
	finishedSuffix = ".part"
	outdatedEnding = "old"
	settingsFile   = "settings.txt"
	maxName        = 240 // bytes; file systems allow 255
)

func folderOf(output, settings string) folder {
	dir, name := filepath.Split(output)
	if len(name) > maxName {
		name = digest.Of([]byte(name)).String()
	}
	f := folder{stem: filepath.Join(dir, "."+name), settings: digest.Of([]byte(settings)).String()[:32]}
	f.dir = filepath.Join(f.top(), f.settings)
	return f
}

func (f folder) top() string { return f.stem + ".parts" }

// shown names the parts in messages.
func (f folder) shown() string {
	if here, err := os.Getwd(); err == nil {
		if short, err := filepath.Rel(here, f.top()); err == nil && filepath.IsLocal(short) {
			return platform.Quote(short)
		}
	}
	return platform.Quote(f.top())
}

func (f folder) path(part id, ending string) string {
	return f.dir + string(filepath.Separator) + hex.EncodeToString(part[:]) + "." + ending
}

func claimEnding(allocation uint64, n int) string { return fmt.Sprintf("%016x-%d", allocation, n) }

// finishedBy names the allocation, because another command may have other images with the same ids.
func finishedBy(allocation uint64) string { return fmt.Sprintf("%016x%s", allocation, finishedSuffix) }

// create makes the folder private, because the output may be.
func (f folder) create() error {
	for {
		if err := os.Mkdir(f.top(), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return f.unusable(err)
		}
		err := os.Mkdir(f.dir, 0o700)
		if err == nil || errors.Is(err, fs.ErrExist) {
			return nil
		}
		if _, notLink := os.Readlink(f.top()); !removed(err) || notLink == nil { // else another process has just cleaned up
			return f.unusable(err)
		}
	}
}

// inFolder creates the folder and calls write. It repeats both if another process removes the folder meanwhile.
func (f folder) inFolder(write func() error) error {
	for {
		if err := f.create(); err != nil {
			return err
		}
		if err := write(); !removed(err) {
			return f.failed(err)
		}
	}
}

// describe writes the settings, and reports whether no process has done so before.
func (f folder) describe(settings string) (first bool) {
	file, err := os.OpenFile(filepath.Join(f.dir, settingsFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		_, _ = file.WriteString(settings) // no program reads it
		_ = file.Close()
	}
	return !errors.Is(err, fs.ErrExist)
}

// remove leaves the parts of other settings.
func (f folder) remove() {
	if os.RemoveAll(f.dir) == nil {
		_ = syscall.Rmdir(f.top()) // if it is empty
	}
}

// removeParts removes all files of a plan's parts. A file that stays does no harm.
func (f folder) removeParts(p *plan, allocation uint64) {
	for _, part := range p.parts {
		_ = os.Remove(f.path(part.id, finishedBy(allocation)))
	}
	found, _ := f.list(0) // only now, because another task may have renamed a finished part
	for _, part := range p.parts {
		for _, ending := range found.begun[part.id] {
			_ = os.Remove(f.path(part.id, ending))
		}
	}
}

// ofOtherSettings returns the folders that the same output has for other settings.
func (f folder) ofOtherSettings() (others []folder) {
	entries, _ := os.ReadDir(f.top()) // none after an error
	for _, e := range entries {
		if e.Name() != f.settings {
			others = append(others, folder{stem: f.stem, settings: e.Name(), dir: filepath.Join(f.top(), e.Name())})
		}
	}
	return others
}

func (f folder) hasResults() bool {
	entries, _ := os.ReadDir(f.dir) // none after an error
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		_, _, isPart := parseName(e.Name())
		info, err := e.Info()
		return isPart && err == nil && info.Size() > 0
	})
}

func parseName(name string) (part id, ending string, isPart bool) {
	stem, ending, _ := strings.Cut(name, ".")
	if len(stem) != hex.EncodedLen(len(part)) {
		return part, "", false
	}
	_, err := hex.Decode(part[:], []byte(stem))
	return part, ending, err == nil
}

// A listing is the content of a folder at one time.
type listing struct {
	finished map[id]bool     // by one allocation
	begun    map[id][]string // the endings of the other files with results
	claims   map[id]int      // the highest of that allocation
}

// list also makes an NFS client check what it has cached of the folder's entries.
func (f folder) list(allocation uint64) (listing, error) {
	l := listing{map[id]bool{}, map[id][]string{}, map[id]int{}}
	entries, err := os.ReadDir(f.dir)
	own := strings.TrimSuffix(claimEnding(allocation, 0), "0")
	finished := finishedBy(allocation)
	for _, e := range entries {
		switch part, ending, isPart := parseName(e.Name()); {
		case !isPart:
		case ending == finished:
			l.finished[part] = true
		default:
			l.begun[part] = append(l.begun[part], ending)
			if n, err := strconv.Atoi(strings.TrimPrefix(ending, own)); err == nil {
				l.claims[part] = max(l.claims[part], n)
			}
		}
	}
	return l, f.failed(err)
}

func (r *run) finishedPath(part id) string { return r.folder.path(part, finishedBy(r.allocation)) }

func (r *run) isFinished(part id) bool {
	_, err := os.Lstat(r.finishedPath(part))
	return err == nil
}

// claim creates a file. It returns nil if another process was faster.
func (f folder) claim(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, nil
	}
	return file, f.failed(err)
}
