// Package hub finds pretrained weights in a Hugging Face repository, or in a folder that was
// downloaded from one. It reads the architecture and preprocessing from their config.json;
// settings.go lists every known key. A named model's pinned weights are in its file in package zoo.
//
// Downloads go into the cache of Python's huggingface_hub, with the same layout and locks, and
// the same environment variables configure them. Only clients use this package: a coordinator
// downloads nothing that a job names.
//
// A recipe has only the digest of the weights' values. A pinned file is identified by its SHA-256,
// so a mirror may serve it from another commit. The pin also has the architecture and the
// preprocessing, so no other file of that repository is read.
package hub

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/zoo"
)

// The files of a published model.
const (
	configFile       = "config.json"
	preprocessorFile = "preprocessor_config.json"
	cardFile         = "README.md"
	safetensorsFile  = "model.safetensors"
)

// weightFiles are the usual names of weights, the preferred one first.
var weightFiles = []string{safetensorsFile, "pytorch_model.bin"}

// weightEndings are the endings of files whose weights can be read.
var weightEndings = []string{".safetensors", ".pt", ".pth", ".bin", ".ckpt"}

// EndsAsWeights reports whether a file's name is that of weights.
func EndsAsWeights(name string) bool {
	return slices.Contains(weightEndings, strings.ToLower(filepath.Ext(name)))
}

// errAbsent means that a model has no such file.
var errAbsent = errors.New("no such file")

// Model is a published model.
type Model struct {
	Name    string // for people: the repository, or the folder
	Address string // as a value of model.weights that always means these files
	files   files
	pinned  zoo.Model // whose pinned weights these are; else the zero value
}

// pinAt makes m the pinned weights at an address, if there are any.
func (m *Model) pinAt(address string) {
	for _, known := range zoo.All {
		if known.Pretrained.SHA256 != "" && known.Pretrained.Address() == address {
			m.pinned = known
		}
	}
}

func (m *Model) isPinned() bool { return m.pinned.Pretrained != zoo.Pin{} }

// files are those of one model. Errors wrap errAbsent if there is no such file.
type files interface {
	// small returns the path of a file that describes the model.
	small(ctx context.Context, name string) (string, error)
	weights(ctx context.Context) (string, error)
}

// Weights returns the path of the file of weights. It downloads the file if necessary.
func (m *Model) Weights(ctx context.Context) (string, error) {
	path, err := m.files.weights(ctx)
	if !errors.Is(err, errAbsent) {
		return path, err
	}
	for _, name := range weightFiles {
		if _, err := m.files.small(ctx, name+".index.json"); err == nil {
			return "", fmt.Errorf("%s has its weights in several shards, which Convoy does not read: save them as one file, in Transformers with save_pretrained(FOLDER, max_shard_size=\"10GB\")", m.Name)
		}
	}
	return "", fmt.Errorf("%s has no %s: name a model with one of them, or the file of weights itself", m.Name, strings.Join(weightFiles, " and no "))
}

// Local returns the model that a path belongs to: a folder with weights or a config.json, or the
// file of weights in a folder with a config.json. It returns nil for other paths.
func Local(path string) *Model {
	dir := folder(path)
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	if !info.IsDir() {
		dir = folder(filepath.Dir(path))
	}
	described, weights := dir.has(configFile), dir.weightFiles()
	switch {
	case info.IsDir() && (described || len(weights) > 0):
		return &Model{Name: path, Address: path, files: dir}
	case described && slices.Contains(weights, filepath.Base(path)) && (len(weights) == 1 || slices.Contains(weightFiles, filepath.Base(path))):
		return &Model{Name: path, Address: path, files: chosen{dir, path}}
	}
	return nil
}

// folder is the path of a downloaded model.
type folder string

func (d folder) has(name string) bool { return isFile(filepath.Join(string(d), name)) }

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func (d folder) small(_ context.Context, name string) (string, error) {
	if !d.has(name) {
		return "", errAbsent
	}
	return filepath.Join(string(d), name), nil
}

// weightFiles lists the names that may be those of weights.
func (d folder) weightFiles() (names []string) {
	entries, _ := os.ReadDir(string(d)) // a folder that cannot be listed has none
	for _, e := range entries {
		name := e.Name()
		if EndsAsWeights(name) && !strings.HasPrefix(name, ".") && d.has(name) {
			names = append(names, name)
		}
	}
	return names
}

func (d folder) weights(context.Context) (string, error) {
	for _, name := range weightFiles {
		if d.has(name) {
			return filepath.Join(string(d), name), nil
		}
	}
	names := d.weightFiles()
	switch {
	case len(names) == 0 || slices.ContainsFunc(weightFiles, func(name string) bool { return d.has(name + ".index.json") }):
		return "", errAbsent
	case len(names) > 1:
		return "", fmt.Errorf("%s has %d files of weights, such as %s and %s: name one of them", string(d), len(names), names[0], names[1])
	}
	return filepath.Join(string(d), names[0]), nil
}

// chosen is a folder whose file of weights the user has named.
type chosen struct {
	folder
	path string
}

func (c chosen) weights(context.Context) (string, error) { return c.path, nil }
