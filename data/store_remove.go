package data

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"convoy/digest"
	"convoy/internal/system/platform"
)

// pinFiles has an empty file DIGEST-N for a set that was stored again after N deletions.
const pinFiles = "pins"

// Pin records that a set is stored again after this number of deletions. Only a later deletion
// removes it.
func (s *Store) Pin(manifest digest.Sum, deletions uint64) error {
	if deletions == 0 {
		return nil
	}
	path := fmt.Sprint(s.path(pinFiles, manifest), "-", deletions)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, nil, 0o644)
	}
	if err != nil {
		return fmt.Errorf("pin manifest %.8s: %w", manifest, err)
	}
	return errors.Join(platform.SyncFolder(filepath.Dir(path)), platform.SyncFolder(s.dir))
}

// pins returns the highest pin of each set, and removes the pins that deletions have passed.
func (s *Store) pins(deletions map[digest.Sum]uint64) (map[digest.Sum]uint64, error) {
	entries, err := os.ReadDir(filepath.Join(s.dir, pinFiles))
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
		if pins[sum] = max(pins[sum], n); n < deletions[sum] {
			err = errors.Join(err, os.Remove(filepath.Join(s.dir, pinFiles, e.Name())))
		}
	}
	return pins, err
}

// RemoveDeleted removes the sets that were deleted more often than their pins say. Shards stay
// if any other manifest in the store lists them. So deletions may be out of date: a set that
// the caller has not heard of loses nothing. No Pin or PutManifest may be running.
func (s *Store) RemoveDeleted(deletions map[digest.Sum]uint64) error {
	pins, err := s.pins(deletions)
	if err != nil {
		return err
	}
	stored, err := s.list(manifestFiles)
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
	needed, err := s.content(live)
	if err != nil {
		return err
	}
	doomed, err := s.content(dead)
	for sum := range doomed {
		if err == nil && !needed[sum] {
			err = os.RemoveAll(s.path(shardFiles, sum))
		}
	}
	for _, sum := range dead { // last, so that the next call continues after a crash
		if err == nil {
			err = s.remove(manifestFiles, sum)
		}
	}
	return err
}

// remove removes a shard, or a manifest after its file names.
func (s *Store) remove(kind string, sum digest.Sum) error {
	if kind == manifestFiles {
		if err := os.RemoveAll(s.path(nameFiles, sum)); err != nil {
			return err
		}
	}
	return os.RemoveAll(s.path(kind, sum))
}

// An upload counts as abandoned once no upload has written a file for uploadSilence, or its
// files are uploadLimit old.
const (
	uploadSilence = time.Hour
	uploadLimit   = 24 * time.Hour
)

// RemoveAbandoned removes the files of abandoned uploads. committed must list all sets that are
// in use. If one of their manifests is missing, it removes nothing. No PutManifest may be running.
func (s *Store) RemoveAbandoned(committed []digest.Sum, now time.Time) error {
	manifests, err := s.list(manifestFiles)
	if err != nil {
		return err
	}
	var recent []digest.Sum // they may be about to be committed
	for sum, file := range manifests {
		if now.Sub(file.ModTime()) < uploadSilence {
			recent = append(recent, sum)
		}
	}
	needed, err := s.content(append(recent, committed...))
	if err != nil {
		return err
	}
	shards, err := s.list(shardFiles)
	age := uploadSilence
	for sum, file := range shards {
		if !needed[sum] && now.Sub(file.ModTime()) < uploadSilence {
			age = uploadLimit
		}
	}
	for kind, files := range map[string]map[digest.Sum]fs.FileInfo{manifestFiles: manifests, shardFiles: shards} {
		for sum, file := range files {
			if err == nil && !needed[sum] && now.Sub(file.ModTime()) >= age {
				err = s.remove(kind, sum)
			}
		}
	}
	return err
}

// content returns the digests of manifests and their shards. Clients upload the manifest of a
// blob as a shard too.
func (s *Store) content(manifests []digest.Sum) (map[digest.Sum]bool, error) {
	all := map[digest.Sum]bool{}
	for _, sum := range manifests {
		m, err := s.Manifest(sum)
		if err != nil {
			return nil, err
		}
		all[sum] = true
		for _, shard := range m.Shards {
			all[shard.Digest()] = true
		}
	}
	return all, nil
}

// list returns the files of a kind. Another process may be removing some.
func (s *Store) list(kind string) (map[digest.Sum]fs.FileInfo, error) {
	entries, err := os.ReadDir(filepath.Join(s.dir, kind))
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
