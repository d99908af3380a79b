package infer_test

import (
	"context"
	"embed"
	"fmt"
	"log"
	"slices"

	"convoy/infer"
)

//go:embed testdata/patterns.safetensors
var files embed.FS

// Classify a photo with a model that is part of the program.
func Example() {
	model, err := infer.OpenFS(files, "testdata/patterns.safetensors", infer.Options{})
	if err != nil {
		log.Fatal(err)
	}
	answer, err := model.PredictFile(context.Background(), "testdata/stripes.jpg")
	if err != nil {
		log.Fatal(err)
	}
	best := answer.Best()
	fmt.Printf("%s, %.0f %%\n", best.Name, 100*best.Probability)
	// Output: stripes, 99 %
}

// Classify many files on all cores. One that cannot be read costs only its own answer.
func ExampleModel_PredictAll() {
	model, err := infer.Open("testdata/patterns.safetensors", infer.Options{})
	if err != nil {
		log.Fatal(err)
	}
	images := []infer.Source{infer.File("testdata/bars.jpg"), infer.File("testdata"), infer.File("testdata/checks.png")}
	for answer, err := range model.PredictAll(context.Background(), slices.Values(images)) {
		if err != nil {
			fmt.Printf("%s: %v\n", answer.Image.Name, err)
			continue
		}
		fmt.Printf("%s: %s\n", answer.Image.Name, answer.Best().Name)
	}
	// Output:
	// testdata/bars.jpg: bars
	// testdata: it is not a regular file: name an image file
	// testdata/checks.png: checks
}

// Predict numbers with a model from `coordinator train --target-column count --out runs/nuclei`.
func ExampleAnswer_Values() {
	model, err := infer.Open("runs/nuclei/model.safetensors", infer.Options{})
	if err != nil {
		log.Fatal(err)
	}
	answer, err := model.PredictFile(context.Background(), "cells.png")
	if err != nil {
		log.Fatal(err)
	}
	for _, v := range answer.Values() {
		fmt.Printf("%s: %.1f\n", v.Name, v.Value)
	}
}
