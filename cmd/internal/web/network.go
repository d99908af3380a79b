package web

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"convoy/api"
	"convoy/data"
	"convoy/internal/inspect"
	"convoy/internal/picture"
	"convoy/kernels"
)

const maxCheckpointBytes = 128 << 20

// network has the pictures of a job's newest checkpoint.
type network struct {
	Status   *api.JobStatus
	Pictures []drawing
}

type drawing struct{ Title, Base64 string }

// network draws one checkpoint at a time, and keeps the last.
func (s *Page) network(w http.ResponseWriter, r *http.Request) {
	s.drawing.Lock()
	j, err := s.cluster.Status(r.Context(), r.FormValue("job"))
	if err == nil && (s.drawn == nil || s.drawn.Status.Job != j.Job || s.drawn.Status.CheckpointSha256 != j.CheckpointSha256) {
		s.drawn, err = s.draw(r.Context(), j)
	}
	v := view{Served: true, Network: s.drawn}
	s.drawing.Unlock()
	if err != nil {
		respond(w, view{Served: true, Problem: err.Error()}, http.StatusConflict)
		return
	}
	respond(w, v, http.StatusOK)
}

func (s *Page) draw(ctx context.Context, j *api.JobStatus) (*network, error) {
	if j.CheckpointSha256 == "" {
		return nil, fmt.Errorf("job %s has no checkpoint: wait for its first one", j.Job)
	}
	dir, err := os.MkdirTemp("", "convoy-page-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, "model.safetensors")
	if err := s.cluster.Checkpoint(ctx, j.Job, int(j.CheckpointStep), path); err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && info.Size() > maxCheckpointBytes {
		return nil, fmt.Errorf("the checkpoint is over %d MiB: draw it with `coordinator model features`", maxCheckpointBytes>>20)
	}
	grids, err := gridsOf(path)
	if err != nil {
		return nil, err
	}
	n := &network{Status: j}
	for _, g := range grids {
		img, err := g.Draw()
		if err != nil {
			return nil, err
		}
		content, err := picture.PNG(img)
		if err != nil {
			return nil, err
		}
		n.Pictures = append(n.Pictures, drawing{g.Title, base64.StdEncoding.EncodeToString(content)})
	}
	return n, nil
}

func gridsOf(checkpoint string) (grids []picture.Grid, err error) {
	t, err := inspect.Open(checkpoint)
	if err != nil {
		return nil, err
	}
	filters, err := t.Filters()
	if err == nil { // else the network has no convolution
		grids = append(grids, filters)
	}
	if !data.Builtin(t.Recipe.Data.Name) {
		return grids, err
	}
	set, err := t.Set()
	if err != nil {
		return nil, err
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	samples, inputs, err := t.Samples(pool, set.Test, 16)
	if err != nil {
		return nil, err
	}
	maps, err := t.FeatureGrid(pool, inputs[0], t.Net.Layers()[0].Name)
	return append(grids, samples, maps), err
}
