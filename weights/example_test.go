package weights_test

import (
	"context"
	"fmt"
	"log"

	"convoy/client"
	"convoy/data"
	"convoy/job"
	"convoy/weights"
)

// This program fine-tunes a ResNet on a cluster.
func ExampleLoad() {
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	file, err := job.Parse([]byte("model: {name: resnet18, weights: resnet18.pt, freeze: backbone}\ndata: pets"), "job")
	must(err)
	set, err := data.Open("pets", "photos")
	must(err)
	j, err := weights.Load(file, set, nil)
	must(err)

	c, err := client.Dial(client.DefaultAddress, client.Options{})
	must(err)
	status, err := c.Submit(context.Background(), client.Submission{RequestID: "fine-tune-pets-0001", File: j.File.YAML(), Data: set, Initial: j.Initial})
	must(err)
	fmt.Println(status.GetJob(), j.Notes)
	must(c.Close())
}
