package cluster

import (
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

func TestCostsFollowTheFeatureCache(t *testing.T) {
	f, err := job.Parse([]byte("data: digits\nmodel: lenet-relu\nepochs: 6\naugment: {shift: 1}\nstages: [{epochs: 2, freeze: backbone, augment: false}, {epochs: 2, freeze: backbone}, {}]"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, r, err := resolve.Job(f, core.Digits().Manifest)
	if err != nil {
		t.Fatal(err)
	}
	c := resolve.StageCosts(r)
	if len(c) != 3 {
		t.Fatalf("%d stages", len(c))
	}
	head, shifted, all := c[0], c[1], c[2]
	if head.PerTrainingExample.FrozenLayerMACs < 10*head.PerTrainingExample.UncacheableMACs || head.OptimizerAndMessageMACsPerStep >= all.OptimizerAndMessageMACsPerStep {
		t.Errorf("the head: %+v", head)
	}
	if shifted.PerTrainingExample.FrozenLayerMACs > 0 || shifted.PerEvaluationExample != head.PerEvaluationExample {
		t.Errorf("the head on shifted images: %+v", shifted)
	}
	if all.PerEvaluationExample.FrozenLayerMACs > 0 || all.PerTrainingExample.UncacheableMACs != 3*(head.PerEvaluationExample.UncacheableMACs+head.PerEvaluationExample.FrozenLayerMACs) {
		t.Errorf("all layers: %+v", all)
	}
}
