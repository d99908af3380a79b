package store

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/digest"
	"convoy/internal/system/platform"
)

// Pin is data.Store.Pin.
func (d Dir) Pin(manifest digest.Sum, deletions uint64) error {
	if deletions == 0 {
		return nil
	}
	path := fmt.Sprint(d.Path(pinFiles, manifest), "-", deletions)
	err := os.MkdirAll(filepath.Dir(path), 0o777)
	if err == nil {
		err = os.WriteFile(path, nil, 0o666)
	}
	if err != nil {
		return fmt.Errorf("pin manifest %.8s: %w", manifest, err)
	}
	return errors.Join(platform.SyncFolder(filepath.Dir(path)), platform.SyncFolder(string(d)))
}

// pins returns the highest pin of each set, and removes the pins that deletions have passed.
func (d Dir) pins(deletions map[digest.Sum]uint64) (map[digest.Sum]uint64, error) {
	entries, err := os.ReadDir(d.Folder(pinFiles))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	pins := map[digest.Sum]uint64{}
	for _, e := range entries {
		name, count, _ := strings.Cut(e.Name(), "-")
		sum, badName := digest.Parse(name)
		n, badCount := strconv.ParseUint(count, 10, 64)
		if badName != nil || badCount != nil {
			continue
		}
		pins[sum] = max(pins[sum], n)
		if n < deletions[sum] {
			err = errors.Join(err, os.Remove(filepath.Join(d.Folder(pinFiles), e.Name())))
		}
	}
	return pins, err
}

// Content returns the digests of manifests and of the shards that they list.
type Content func(manifests []digest.Sum) (map[digest.Sum]bool, error)

// RemoveDeleted is data.Store.RemoveDeleted.
func (d Dir) RemoveDeleted(deletions map[digest.Sum]uint64, content Content) error {
	pins, err := d.pins(deletions)
	if err != nil {
		return err
	}
	stored, err := d.list(Manifests)
	var live, dead []digest.Sum
	for sum := range stored {
		if pins[sum] < deletions[sum] {
			dead = append(dead, sum)
		} else {
			live = append(live, sum)
		}
	}
	if err != nil || len(dead) == 0 {
		return err
	}
	needed, err := content(live)
	if err != nil {
		return err
	}
	doomed, err := content(dead)
	for sum := range doomed {
		if err == nil && !needed[sum] {
			err = os.RemoveAll(d.Path(Shards, sum))
		}
	}
	for _, sum := range dead { // last, so that the next call continues after a crash
		if err == nil {
			err = d.remove(Manifests, sum)
		}
	}
	return err
}

// remove removes a shard, or a manifest after its file names.
func (d Dir) remove(kind string, sum digest.Sum) error {
	if kind == Manifests {
		if err := os.RemoveAll(d.Path(Names, sum)); err != nil {
			return err
		}
	}
	return os.RemoveAll(d.Path(kind, sum))
}

// An upload counts as abandoned once no upload has written a file for uploadSilence, or its
// files are uploadLimit old.
const (
	uploadSilence = time.Hour
	uploadLimit   = 24 * time.Hour
)

// RemoveAbandoned is data.Store.RemoveAbandoned.
func (d Dir) RemoveAbandoned(committed []digest.Sum, now time.Time, content Content) error {
	manifests, err := d.list(Manifests)
	if err != nil {
		return err
	}
	var recent []digest.Sum // they may be about to be committed
	for sum, file := range manifests {
		if now.Sub(file.ModTime()) < uploadSilence {
			recent = append(recent, sum)
		}
	}
	needed, err := content(append(recent, committed...))
	if err != nil {
		return err
	}
	shards, err := d.list(Shards)
	age := uploadSilence
	for sum, file := range shards {
		if !needed[sum] && now.Sub(file.ModTime()) < uploadSilence {
			age = uploadLimit
		}
	}
	for kind, files := range map[string]map[digest.Sum]fs.FileInfo{Manifests: manifests, Shards: shards} {
		for sum, file := range files {
			if err == nil && !needed[sum] && now.Sub(file.ModTime()) >= age {
				err = d.remove(kind, sum)
			}
		}
	}
	return err
}

// Trim is data.Store.Trim.
func (d Dir) Trim(limit int64) error {
	shards, err := d.list(Shards)
	if err != nil {
		return fmt.Errorf("trim data store: %w", err)
	}
	files := slices.SortedFunc(maps.Values(shards), func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	total := int64(0)
	for _, f := range files {
		total += f.Size()
	}
	for _, f := range files {
		if total <= limit {
			return nil
		}
		if err := robustio.RemoveAll(filepath.Join(d.Folder(Shards), f.Name())); err != nil {
			return fmt.Errorf("trim data store: %w", err)
		}
		total -= f.Size()
	}
	return nil
}

// Sweep is data.Store.Sweep.
func (d Dir) Sweep() error {
	for _, kind := range []string{Shards, Manifests, Names} {
		entries, err := os.ReadDir(d.Folder(kind))
		if err != nil && (kind != Names || !errors.Is(err, fs.ErrNotExist)) {
			return fmt.Errorf("sweep data store: %w", err)
		}
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), platform.TempPrefix) {
				if err := os.Remove(filepath.Join(d.Folder(kind), e.Name())); err != nil {
					return fmt.Errorf("sweep data store: %w", err)
				}
			}
		}
	}
	return nil
}

// list returns the files of a kind. Another process may be removing some.
func (d Dir) list(kind string) (map[digest.Sum]fs.FileInfo, error) {
	entries, err := os.ReadDir(d.Folder(kind))
	files := map[digest.Sum]fs.FileInfo{}
	for _, e := range entries {
		sum, foreign := digest.Parse(e.Name())
		if foreign != nil {
			continue
		}
		if info, failed := e.Info(); failed == nil {
			files[sum] = info
		} else if !errors.Is(failed, fs.ErrNotExist) {
			return nil, failed
		}
	}
	return files, err
}
