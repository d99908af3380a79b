package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"convoy/job"
	"convoy/models"
	"convoy/nn"
	"convoy/weights"
)

// published has each model's weights on Hugging Face.
var published = map[string]string{
	"resnet18": "timm/resnet18.a1_in1k", "resnet50": "timm/resnet50.a1_in1k", "dinov2-small": "facebook/dinov2-small",
	"mobilenet-v2": "timm/mobilenetv2_100.ra_in1k",
}

// A cache is a folder for what is slow to compute from published weights and a set of photos, and
// does not depend on Convoy's kernels. torch/cached.py fills it too.
type cache struct {
	dir    string
	photos []string
}

// cache returns the cache of all photos in --photos, and lists them in it.
func (m *machine) cache() (c cache, err error) {
	folder, err := filepath.Abs(m.photos)
	user, failed := os.UserCacheDir()
	if err := errors.Join(err, failed); err != nil {
		return c, err
	}
	if c.photos, err = filepath.Glob(filepath.Join(folder, "*", "*", "*")); m.photos == "" || err != nil || len(c.photos) == 0 {
		return c, errNoPhotos
	}
	c.dir = filepath.Join(user, "convoy-bench", fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, c.photos))))
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return c, err
	}
	return c, writeJSON(filepath.Join(c.dir, "photos.json"), c.photos)
}

// export returns the path of a model's published weights in a format of `model export`.
func (c cache) export(ctx context.Context, model, format string) (string, error) {
	path := filepath.Join(c.dir, model+"."+format)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}
	if err := pinned(ctx, coordinator, "model", "export", published[model], "-o", path).Run(); err != nil {
		return "", fmt.Errorf("model export %s: %w", published[model], err)
	}
	return path, nil
}

// A loaded is a model with the values of a file.
type loaded struct {
	models.Model
	weights.Network
}

// load reads a state_dict of a model for photos of 224 pixels.
func load(path, model string) (l loaded, err error) {
	if l.Model, err = models.Lookup(model); err != nil {
		return l, err
	}
	source, err := weights.Open(path)
	f, failed := job.ParseOverrides("model="+model, "input.resize=224", "input.normalize=imagenet")
	if err := errors.Join(err, failed); err != nil {
		return l, err
	}
	l.Network, err = source.Network(f)
	return l, err
}

// net builds the network, with integer products unless the precision is float32.
func (l loaded) net(precision string) (*nn.Net, error) {
	return l.Build(l.Recipe.Data.Classes, l.Input, nn.Options{Mixed: precision != fp32})
}
