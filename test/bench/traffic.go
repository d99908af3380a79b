package main

import (
	"errors"
	"math"

	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/cluster/steptime"
	"convoy/internal/lab/local"
	"convoy/job"
	"convoy/models"
)

// A clusterTraffic holds the bytes that the link of each process has carried.
type clusterTraffic struct{ coordinators, workers []local.Traffic }

// trafficDuring calls f, and returns what the cluster's links have carried meanwhile.
func trafficDuring(c *local.Cluster, f func() error) (clusterTraffic, error) {
	before, err := c.Traffic()
	if err != nil {
		return clusterTraffic{}, err
	}
	failed := f()
	after, err := c.Traffic()
	since := func(names []string) (all []local.Traffic) {
		for _, name := range names {
			all = append(all, local.Traffic{Sent: after[name].Sent - before[name].Sent, Received: after[name].Received - before[name].Received})
		}
		return all
	}
	return clusterTraffic{since(c.Replicas()), since(c.Workers())}, errors.Join(failed, err)
}

// neededBytes is what a coordinator and an average worker must receive in a job, without headers and control
// messages. Only received bytes have such a bound for each process, because several processes could send them.
type neededBytes struct{ coordinator, worker float64 }

// neededTraffic returns the bytes that a job on eight workers needs if no link carries anything twice. A worker
// receives the weights, the features of the other workers, and each photo that it reads. In each step it
// receives its part of a reduce-scatter and of an all-gather, and a coordinator receives the mean gradient.
func neededTraffic(r job.Recipe, set data.Manifest) (need neededBytes, err error) {
	const others = (machines - 1.0) / machines
	net, err := models.ForRecipe(r)
	if err != nil {
		return need, err
	}
	features, err := models.FeaturesOf(net, r)
	if err != nil {
		return need, err
	}
	for _, f := range features {
		need.worker += others * float64(4*f.Examples*f.Versions*f.Cut.Shape.Len())
	}
	// The photos are read for their features, and then in each epoch of the last stage.
	steps, layouts, passes := r.Sequence(), state.NewGradientLayouts(r, net.Layout()), 1
	for t := range steps.Len() {
		if step := steps.At(t); !step.Evaluation {
			need.coordinator += float64(steptime.WireBytesPerFloat(r.BFloat16()) * layouts.ForStep(t).Len(step.Examples))
		} else if r.StageAt(t).Index == r.LastStage().Index && !step.Final {
			passes++
		}
	}
	// Each pass gives a photo to a random worker.
	photos := float64(set.Bytes()) * (1 - math.Pow(others, float64(passes)))
	need.worker += float64(4*net.NumParams()) + photos + 2*others*need.coordinator
	return need, nil
}

func trafficColumns() []column {
	return []column{
		figure("busiest coordinator: sent, MB", "coordinator sent"), figure("received", "coordinator received"), figure("needed", "coordinator needs"),
		figure("busiest worker: sent, MB", "worker sent"), figure("received", "worker received"), figure("needed", "worker needs"),
		ratio("all links: carried ÷ needed", "all sent", "all need"),
	}
}

// addTraffic adds the figures of trafficColumns to a row.
func addTraffic(r row, carried clusterTraffic, need neededBytes) {
	const megabyte = 1e6
	var allSent, allNeed float64
	add := func(role string, links []local.Traffic, needed float64) {
		var most local.Traffic
		for _, l := range links {
			most.Sent, most.Received = max(most.Sent, l.Sent), max(most.Received, l.Received)
			allSent += float64(l.Sent)
			allNeed += needed
		}
		r.add(role+" sent", float64(most.Sent)/megabyte)
		r.add(role+" received", float64(most.Received)/megabyte)
		r.add(role+" needs", needed/megabyte)
	}
	add("coordinator", carried.coordinators, need.coordinator)
	add("worker", carried.workers, need.worker)
	r.add("all sent", allSent/megabyte)
	r.add("all need", allNeed/megabyte)
}
