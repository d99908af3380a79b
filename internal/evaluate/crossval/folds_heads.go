package crossval

import (
	"context"
	"errors"
	"slices"

	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// NeedJobs reports whether the folds of a recipe are trained as jobs of their own.
func NeedJobs(r job.Recipe) bool {
	_, heads := headFeatures(r)
	return r.CrossValidates() && !heads
}

// headFeatures returns the features that are all that a recipe's folds need, if there are such.
func headFeatures(r job.Recipe) (f models.Features, ok bool) {
	plain := r.Stored() != job.Start{} && r.Window == 0 && !r.Taught() && r.EarlyStop == job.EarlyStop{} && r.Evaluation == job.Evaluation{}
	net, err := models.ForRecipe(r)
	if err != nil || !plain {
		return f, false
	}
	all, _ := models.FeaturesOf(net, r) // none for stages that ForRecipe rejects
	all = slices.DeleteFunc(all, func(f models.Features) bool { return f.Evaluation })
	if len(all) != 1 {
		return f, false
	}
	f, layers := all[0], net.Layers()
	last, macs := layers[len(layers)-1], 0
	for _, l := range layers {
		macs += l.MACs
	}
	throughout := f.Shared && f.First == 0 && f.Last == r.LastStage().Index
	for _, s := range r.Stages {
		throughout = throughout && models.Repeats(s.Augmentation(r.Augment))
	}
	return f, throughout && last.Linear != nil && f.Cut.Shape == nn.Shape{C: last.Linear.I, H: 1, W: 1} && f.Cut.MACs+last.MACs == macs
}

// Heads are the Models of a job whose folds need no jobs. Each fold gets the weights that a job on
// its examples would get.
type Heads struct {
	recipe   job.Recipe
	set      *core.Set
	labels   []int32
	net      *nn.Net
	cut      nn.Cut
	features [][]float32 // of each example, with those of its mirror image if the job flips
	initial  *optim.State
	params   []float32 // of the current fold
	pool     *kernels.Pool
}

// A Fetch passes the features that are cached for a shelf to put.
type Fetch func(ctx context.Context, shelf *compute.SharedFeatures, put func(example int, values []float32))

// A FeatureCache spares Heads the computation of some features.
type FeatureCache struct {
	Fetch Fetch
	// Store receives the features that were missing, a few at a time. It may be nil.
	Store func(shelf *compute.SharedFeatures, examples []int, values [][]float32)
}

// storedAtOnce is the number of examples in a call of FeatureCache.Store.
const storedAtOnce = 64

// NewHeads gathers the features of a job's set, and computes with pool those that the cache lacks. weights
// is the blob that the job starts from. device and note are those of nn.Net.On, and apply only to the features,
// because the steps of a head are too short for a GPU. Close the result.
func NewHeads(ctx context.Context, r job.Recipe, set *core.Set, weights *core.Blob, cache FeatureCache, pool *kernels.Pool, device nn.Device, note func(message string)) (h *Heads, err error) {
	f, _ := headFeatures(r)
	h = &Heads{recipe: r, set: set, cut: f.Cut, features: make([][]float32, f.Examples)}
	if h.net, err = models.ForRecipe(r); err != nil {
		return nil, err
	}
	if err := host.Afford("the cross-validation", 3*(f.Bytes()+int64(h.net.Memory(1, 1).Parameters)), ""); err != nil {
		return nil, err
	}
	if h.labels, err = set.Labels(ctx, core.Train); err != nil {
		return nil, err
	}
	if h.initial, err = InitialState(h.net, r, weights); err != nil {
		return nil, err
	}
	if err := h.gather(ctx, h.net.On(device, note), set, cache, pool); err != nil {
		return nil, err
	}
	h.params, h.pool = floats.Make(len(h.initial.Params)), kernels.NewPool(1) // a step is too short for more threads
	return h, nil
}

// Close stops the threads of h.
func (h *Heads) Close() { h.pool.Close() }

// computer returns one that keeps all features of its job. Close it.
func (h *Heads) computer(ctx context.Context, j *state.Job, net *nn.Net, set *core.Set, pool *kernels.Pool) (*compute.Computer, error) {
	c, err := compute.New(ctx, j, net, set, nil, pool)
	if err == nil {
		const unlimited = 1 << 50 // NewHeads has checked the memory
		c.SetCancelChannel(ctx.Done())
		c.UseFeatureCache(compute.NewFeatureCache(unlimited), unlimited)
	}
	return c, err
}

func (h *Heads) gather(ctx context.Context, net *nn.Net, set *core.Set, cache FeatureCache, pool *kernels.Pool) error {
	c, err := h.computer(ctx, state.NewJob("", h.recipe), net, set, pool)
	if err != nil {
		return err
	}
	defer c.Close()
	shelf := lists.Find(c.SharedFeatures(h.initial.Params, 0), func(s *compute.SharedFeatures) bool { return s.SplitName == core.Train })
	if shelf == nil {
		return errors.New("the job has no features of its training images")
	}
	cache.Fetch(ctx, shelf, func(example int, values []float32) { h.features[example] = slices.Clone(values) })
	var missing []int
	for i, values := range h.features {
		if values == nil {
			missing = append(missing, i)
		}
	}
	for examples := range slices.Chunk(missing, storedAtOnce) {
		values := shelf.Extract(h.initial.Params, examples)
		if err := errors.Join(ctx.Err(), set.Err()); err != nil { // the values are invalid
			return err
		}
		for k, i := range examples {
			h.features[i] = values[k]
		}
		if cache.Store != nil {
			cache.Store(shelf, examples, values)
		}
	}
	return ctx.Err()
}

// labelled is a split that has only labels, for a job that has the features of all its examples.
type labelled []int32

func (l labelled) Len() int                    { return len(l) }
func (l labelled) Example(i int, _ []byte) int { return int(l[i]) }

func (h *Heads) fold(ctx context.Context, fold int) (model, error) {
	kept, _ := divide(h.set.Manifest, fold)
	labels, r := lists.Map(kept, func(i int) int32 { return h.labels[i] }), h.recipe
	m, err := core.FoldManifest(ctx, h.set, labels)
	if err != nil {
		return nil, err
	}
	r.Data.Train, r.Data.Val, r.Data.Test, r.Data.ValShare = len(kept), 0, 0, 0
	j := state.NewJob("", r)
	c, err := h.computer(ctx, j, h.net, &core.Set{Manifest: m, Train: labelled(labels)}, h.pool)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	c.PreloadFeatureCache(func(k int) (int32, []float32) { return labels[k], h.features[kept[k]] })
	copy(h.params, h.initial.Params)
	trainState := state.NewTrainStateWithoutLedger(j, optim.StateFor(r, h.initial.Layout, h.params))
	if err := train(ctx, c, trainState, nil); err != nil {
		return nil, err
	}
	return h.head(trainState.State().Model()).rescaled(r.OutputScales(m.Scales), h.set.Manifest.Scales), nil
}

func (h *Heads) final(context.Context) (model, error) {
	return func(_ context.Context, examples []int, see func(int, []float32, []float32)) error {
		for k, i := range examples {
			see(k, nil, h.features[i][:h.cut.Shape.Len()])
		}
		return nil
	}, nil
}

// head returns the model that applies the layers after the cut.
func (h *Heads) head(params []float32) model {
	pass, size := h.net.NewPass(h.pool), h.cut.Shape.Len()
	pass.StartAt(h.cut)
	return func(ctx context.Context, examples []int, see func(int, []float32, []float32)) error {
		const block = 256
		pass.EvaluateBlocks(params, []int{0, len(examples)}, func(yield func(nn.Batch) bool) {
			for first := 0; first < len(examples); first += block {
				var b nn.Batch
				for _, i := range examples[first:min(first+block, len(examples))] {
					b.Images, b.Labels = append(b.Images, h.features[i][:size]...), append(b.Labels, 0)
				}
				b.Scored = func(k int, logits []float32) { see(first+k, logits, b.Images[k*size:][:size]) }
				if !yield(b) {
					return
				}
			}
		})
		return ctx.Err()
	}
}
