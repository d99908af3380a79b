// Encryption measures how much of its speed LeNet keeps with keys, on three coordinators and two
// workers of one thread. Run it after `make build`. docs/security.md has the results.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"time"

	"convoy/api"
	"convoy/bench/report"
	"convoy/client"
	"convoy/internal/lab/local"
	"convoy/internal/lab/local/hosts"
)

var (
	turns = flag.Int("turns", 9, "pairs of jobs")
	batch = flag.Int("batch", 256, "of each job")
	link  hosts.Rate
)

func main() {
	flag.Var(&link, "link", "give each process a host with a link of this `rate`, such as 1gbit; needs root")
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	clusters := map[bool]*local.Cluster{} // by whether they have keys
	for _, keys := range []bool{false, true} {
		o := local.Options{Replicas: 3, Workers: 2, Keys: keys, Hosts: link > 0, Coordinator: "bin/coordinator", Worker: "bin/worker"}
		if clusters[keys], err = local.Start(ctx, o); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, clusters[keys].Close()) }()
		if o.Hosts {
			// Who leads decides how many links a gradient crosses.
			_, err := clusters[keys].Client().TransferLeader(ctx, "r1")
			if err := errors.Join(err, clusters[keys].LimitLinks(link, 0)); err != nil {
				return err
			}
		}
	}
	var ratios []float64
	for turn := range 1 + *turns {
		jobs := map[bool]*api.JobStatus{}
		for _, keys := range []bool{turn%2 == 0, turn%2 == 1} {
			if jobs[keys], err = train(ctx, clusters[keys].Client(), turn); err != nil {
				return err
			}
		}
		if jobs[true].Digest != jobs[false].Digest {
			return fmt.Errorf("digest %s with keys, %s without", jobs[true].Digest, jobs[false].Digest)
		}
		if turn > 0 { // in the first one the workers draw the digits
			ratios = append(ratios, jobs[true].ImagesPerSecond/jobs[false].ImagesPerSecond)
		}
	}
	fmt.Printf("batch %d, images/s with keys ÷ without: %s\n", *batch, report.Spread(ratios, 3))
	return nil
}

func train(ctx context.Context, c *client.Client, turn int) (*api.JobStatus, error) {
	file := fmt.Appendf(nil, "model: lenet-relu\ndata: digits\nepochs: 1\nbatch: %d\nworkers: {min: 2}\n", *batch)
	last, err := c.Submit(ctx, client.Submission{RequestID: fmt.Sprintf("%016d", turn), File: file})
	if err != nil {
		return nil, err
	}
	err = c.Watch(ctx, last.Job, func(s *api.JobStatus) error {
		last = s
		return nil
	})
	if err == nil && last.Phase != api.Phase_PHASE_FINISHED {
		err = fmt.Errorf("job %s ends as %v: %s", last.Job, last.Phase, last.Reason)
	}
	return last, err
}
