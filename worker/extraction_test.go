package worker

import (
	"context"
	"errors"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// A featureLeader answers ShareFeatures calls with a function.
type featureLeader struct {
	grpc.ClientConnInterface
	answer func(*api.ShareFeaturesRequest) (*api.ShareFeaturesResponse, error)
}

func (l featureLeader) Invoke(_ context.Context, _ string, request, reply any, _ ...grpc.CallOption) error {
	response, err := l.answer(request.(*api.ShareFeaturesRequest))
	if err == nil {
		proto.Merge(reply.(proto.Message), response)
	}
	return err
}

// A watchedSplit is a data set that sends the index of each example that is read.
type watchedSplit struct {
	slow
	reads chan int
}

func (s watchedSplit) Example(i int, pixels []byte) int {
	s.reads <- i
	return s.slow.Example(i, pixels)
}

// loadFrozenJob returns a worker with a job whose backbone is frozen, and the action that extracts its features.
func loadFrozenJob(t *testing.T, leader featureLeader, train core.Split) (*Worker, *loadedJob, ExtractFeatures) {
	w, err := New(Config{ID: "w", ClusterName: "c", CoordinatorConns: func() []grpc.ClientConnInterface { return []grpc.ClientConnInterface{leader} }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.peerMesh.Close() })
	r := testJob().Recipe
	wide := nn.Conv{Out: 2048, Kernel: 1} // the features of a cheaper backbone would not be shared
	r.Layers = job.List(nn.Chain{wide, wide, nn.GlobalAvgPool{}, nn.Linear{Out: 2}})
	r.Input.Normalize, r.Weights.Freeze = job.NormalizeUnit, []string{nn.Backbone}
	j := state.NewJob(testID, r)
	net, err := models.ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	set := &core.Set{Manifest: core.Manifest{Train: train.Len(), Test: 3, Channels: 1, Height: 1, Width: 1}, Train: train, Test: slow(3)}
	lj, err := w.newLoadedJob(t.Context(), j, net, jobDataset{set: set}, kernels.NewPool(1))
	if err != nil {
		t.Fatal(err)
	}
	lj.ctx = t.Context()
	lj.computer.UseFeatureCache(compute.NewFeatureCache(1<<20), 1<<20)
	return w, lj, ExtractFeatures{State: models.Zeros(net, j.UpdateRule), NeedsAllFeatures: true}
}

// The leader answers each call only after the worker has read the example that it holds. The third call fails.
func TestFeaturesAreComputedDuringTheCallToTheLeader(t *testing.T) {
	train := watchedSplit{slow(37), make(chan int, 37)}
	var calls int
	var claimed uint32
	var delivered []uint32
	leader := featureLeader{answer: func(req *api.ShareFeaturesRequest) (*api.ShareFeaturesResponse, error) {
		calls++
		if calls == 3 {
			return nil, errors.New("the connection broke")
		}
		for _, held := range req.Held {
			if read := <-train.reads; read != int(held) {
				t.Errorf("example %d was read, and %d is held", read, held)
			}
		}
		delivered = append(delivered, lists.Map(req.Delivered, (*api.Feature).GetExample)...)
		claimed++
		return &api.ShareFeaturesResponse{Total: 40, Claimed: []uint32{claimed}}, nil
	}}
	w, lj, action := loadFrozenJob(t, leader, train)
	e := &featureExtraction{tables: lj.computer.SharedFeatures(action.State.Params, 0), request: &api.ShareFeaturesRequest{}}
	for range 6 {
		w.exchangeAndExtractFeatures(lj, e, action)
	}
	if !slices.Equal(delivered, []uint32{1, 2, 3}) || len(train.reads) > 0 {
		t.Errorf("examples %v were delivered, and %d were read twice", delivered, len(train.reads))
	}
}
