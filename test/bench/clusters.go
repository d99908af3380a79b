package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"convoy/client"
	"convoy/internal/lab"
	"convoy/internal/lab/local"
)

// clusterSeconds is the time of one measurement of a cluster's speed.
const clusterSeconds = 4

// clusterSpeed measures two workers of one thread with some coordinators, and adds their images/s to a figure.
func (m *machine) clusterSpeed(ctx context.Context, r row, figure, model string, coordinators int) error {
	var result lab.ScalingResult
	err := m.measure(ctx, &result, strings.Fields(fmt.Sprintf("%s bench scaling --model %s --batch %d --replicas %d --workers 2 --threads 1 --seconds %d -o json",
		coordinator, model, batches[model], coordinators, clusterSeconds))...)
	for _, p := range result.Points {
		r.add(figure, p.ImagesPerSec)
	}
	return err
}

func replicasPart() part {
	return part{
		name: "replicas", page: clustersPage, subjects: []string{"lenet-relu"},
		columns: append(labels("model", "batch"), figure("1 coordinator, images/s", "1"), ratio("3 ÷ 1", "3", "1"), ratio("5 ÷ 1", "5", "1")),
		measure: func(ctx context.Context, m *machine, model string) ([]row, error) {
			r := newRow(model, batches[model])
			with := func(n int) func() error {
				return func() error { return m.clusterSpeed(ctx, r, fmt.Sprint(n), model, n) }
			}
			return []row{r}, m.inTurn(with(1), with(3), with(5))
		},
	}
}

func ddpPart() part {
	return part{
		name: "ddp", page: clustersPage, subjects: []string{"lenet-relu", "resnet18"},
		columns: append(labels("model", "batch"), figure("Convoy, images/s", "cluster"), figure("DDP", "ddp"), ratio("Convoy ÷ DDP", "cluster", "ddp"), ratio("Convoy ÷ one process", "cluster", "step")),
		measure: func(ctx context.Context, m *machine, model string) ([]row, error) {
			r := newRow(model, batches[model])
			ddp := fmt.Sprintf("test/bench/torch/ddp.sh 2 %s --threads 1 --seconds %.2f | grep '^{'", strings.Join(torchModel(model), " "), clusterSeconds/3.0)
			return []row{r}, m.inTurn(
				func() error { return m.clusterSpeed(ctx, r, "cluster", model, 3) },
				func() error { return m.speed(ctx, r, "ddp", "bash", "-c", ddp) },
				func() error { return m.speed(ctx, r, "step", stepCommand(model)...) })
		},
	}
}

func keysPart() part {
	return part{
		name: "keys", page: clustersPage, subjects: []string{"256", "1024"}, measure: withKeys,
		columns: append(labels("model", "batch"), figure("without TLS, images/s", "plain"), ratio("with ÷ without", "keys", "plain")),
	}
}

// withKeys trains epochs of LeNet in turn on a cluster with keys and on one without.
func withKeys(ctx context.Context, m *machine, batch string) (_ []row, err error) {
	r := newRow("lenet-relu", batch)
	file := []byte("model: lenet-relu\ndata: digits\nepochs: 1\nworkers: {min: 2}\nbatch: " + batch)
	var turns []func() error
	for _, figure := range []string{"plain", "keys"} {
		c, failed := local.Start(ctx, local.Options{Replicas: 3, Workers: 2, Threads: 1, Insecure: figure == "plain", Coordinator: coordinator, Worker: worker})
		if failed != nil {
			return nil, failed
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		train := func() (float64, error) {
			return speedOfJob(ctx, c.Client(), client.Submission{File: file})
		}
		if _, err := train(); err != nil { // the workers generate the digits
			return nil, err
		}
		turns = append(turns, func() error {
			speed, err := train()
			r.add(figure, speed)
			return err
		})
	}
	return []row{r}, m.inTurn(turns...)
}

// speedOfJob runs a job to its end and returns its images/s.
func speedOfJob(ctx context.Context, c *client.Client, s client.Submission) (float64, error) {
	j, err := lab.Submit(ctx, c, s)
	if err != nil {
		return 0, err
	}
	last, err := j.Finish(ctx, nil)
	return last.GetImagesPerSecond(), err
}
