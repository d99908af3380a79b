package prepare

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/hub"
	"convoy/internal/jobfacts"
	"convoy/internal/prepare/auto"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/zoo"
	"convoy/job"
)

// FetchedWeights are published weights in the cache of downloads.
type FetchedWeights struct {
	Address string // as a value of model.weights
	File    string
}

// FetchWeights downloads all files that a job needs of some published weights. A name is auto, a model with pinned
// weights, or a repository.
func (o Opener) FetchWeights(ctx context.Context, names []string) (all []FetchedWeights, err error) {
	var addresses []string
	for _, name := range names {
		switch address := cmp.Or(resolve.PinOf(name), hub.NameIn(name)); {
		case name == jobfacts.AutoModel:
			addresses = append(addresses, auto.Weights()...)
		case resolve.PinOf(name) != "", hub.IsName(address) && !isNamedModel(name):
			addresses = append(addresses, address)
		default:
			near := text.ClosestWord(name, FetchableModels())
			return nil, failure.Usagef("%s has no published weights%s: name one of %s, or a repository of Hugging Face as ORG/NAME",
				platform.Quote(name), text.If(near != "", fmt.Sprintf(" (did you mean %s?)", near)), strings.Join(FetchableModels(), ", "))
		}
	}
	c := newCache(o.needing(names...))
	for i, address := range addresses {
		if slices.Index(addresses, address) < i {
			continue
		}
		var g initialWeights
		if g.model, g.config, err = c.fromHub(ctx, address, false); err == nil {
			g.path, err = c.published(ctx, &g)
		}
		if ctx.Err() != nil {
			return nil, errInterruptedDownload
		} else if err != nil {
			return nil, failure.Usage(err)
		}
		all = append(all, FetchedWeights{Address: g.model.Address, File: g.path})
	}
	return all, nil
}

// isNamedModel tells a name such as vgg11/4 from a repository's.
func isNamedModel(name string) bool {
	base, _, _ := strings.Cut(name, "/")
	_, found := zoo.Find(base)
	return found
}

var errInterruptedDownload = failure.Interruptedf("interrupted while the weights were read: the same command continues a download where it stopped")

// FetchableModels returns the models whose names FetchWeights takes.
func FetchableModels() []string {
	names := []string{jobfacts.AutoModel}
	for _, m := range zoo.All {
		if resolve.PinOf(m.Name) != "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// needing returns an opener whose advice after a failed download also fetches the weights with some names, as
// FetchWeights takes them. So one command fills the cache for a call that needs several weights.
func (o Opener) needing(names ...string) Opener {
	o.needed = slices.Clone(o.needed)
	for _, name := range names {
		for _, m := range zoo.All {
			if name == resolve.PinOf(m.Name) {
				name = m.Name
			}
		}
		if !slices.Contains(o.needed, name) {
			o.needed = append(o.needed, name)
		}
	}
	return o
}

// fetchCommand returns the command that downloads the weights at an address, and the others that the call needs.
func (o Opener) fetchCommand(address string) string {
	if !slices.Contains(o.needed, jobfacts.AutoModel) || !slices.Contains(auto.Weights(), address) {
		o = o.needing(address)
	}
	return platform.Coordinator(append([]string{"model", "fetch"}, o.needed...)...)
}

// downloadsOf returns the names of the published weights that the trials of a sweep need.
func (o Opener) downloadsOf(ctx context.Context, s job.Sweep) (names []string) {
	for _, t := range s.Trials {
		f, err := o.forItsData(ctx, t.File)
		if err != nil {
			break // the trial's preparation reports it
		}
		r := resolve.NewResolution(f)
		r.Facts.FindsWeights = true
		if f.Model == jobfacts.AutoModel {
			names = append(names, jobfacts.AutoModel)
		} else if r.Resolve() == nil && isRepository(r.File.Weights.From) {
			names = append(names, hub.NameIn(r.File.Weights.From))
		}
	}
	return names
}
