// The race detector makes training slow. test/clustertest runs whole clusters
// under it.

//go:build long && !race

package client_test

import (
	"context"
	"fmt"
	"log"

	"convoy/api"
	"convoy/client"
)

// Submit a job to a cluster and follow it. The empty address means the cluster of the command line:
// the one in the variable CONVOY_ADDR, or else that of `coordinator login`.
func Example() {
	ctx := context.Background()
	c, err := client.Dial("", client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	job, err := c.Submit(ctx, client.Submission{
		RequestID: "example-00000001", // the same ID always gives the same job
		File:      []byte("{model: lenet-relu, data: digits, epochs: 1, batch: 1000}"),
	})
	if err != nil {
		log.Fatal(err)
	}
	err = c.Watch(ctx, job.GetJob(), func(s *api.JobStatus) error {
		job = s // show s.GetStep() and s.GetTrainLoss() here
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%v after %d steps: %.2f %% of the test examples are right\n", job.GetPhase(), job.GetStep(), 100*job.GetTestAccuracy())
	fmt.Println("digest", job.GetDigest())
	// Output:
	// PHASE_FINISHED after 61 steps: 82.21 % of the test examples are right
	// digest a551ddf00bf834015043fd6fde8303fc8cfe8925d1fdc503a37cf9220e2e1229
}
