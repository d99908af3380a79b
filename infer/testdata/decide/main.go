// Decide prints a model's answer for each image as a line of JSON, for python/tests/test_interfaces.py.
//
//	decide MODEL IMAGE...
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"

	"convoy/infer"
)

type decision struct {
	Labels []string  `json:"labels"`
	Values []float64 `json:"values"`
}

func main() {
	model, err := infer.Open(os.Args[1], infer.Options{Threads: 1})
	if err != nil {
		log.Fatal(err)
	}
	for _, path := range os.Args[2:] {
		answer, err := model.PredictFile(context.Background(), path)
		if err != nil {
			log.Fatal(err)
		}
		var d decision
		for _, class := range answer.Labels() {
			d.Labels = append(d.Labels, class.Name)
		}
		for _, v := range answer.Values() {
			d.Values = append(d.Values, v.Value)
		}
		if err := json.NewEncoder(os.Stdout).Encode(d); err != nil {
			log.Fatal(err)
		}
	}
}
