package train_test

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"convoy/job"
	"convoy/train"
)

// Train on a folder that has a folder of images for each class.
func Example() {
	dir := withPhotos() // photos/dark/0.pgm, photos/light/0.pgm and so on
	defer func() { _ = os.RemoveAll(dir) }()

	file, err := job.Parse([]byte("{model: lenet-relu, data: photos, epochs: 4}"), filepath.Join(dir, "job.yaml"))
	if err != nil {
		log.Fatal(err)
	}
	result, err := train.Run(context.Background(), file, train.Options{Dir: filepath.Join(dir, "run")})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d classes, accuracy %.0f %%, %s\n", result.Classes, 100*result.TestAccuracy, filepath.Base(result.ModelFile))
	// Output: 2 classes, accuracy 100 %, model.safetensors
}

// withPhotos returns a new folder that has the folder photos.
func withPhotos() string {
	dir, err := os.MkdirTemp("", "example-")
	for class, grey := range map[string]byte{"dark": 0, "light": 200} {
		for i := 0; i < 40 && err == nil; i++ {
			path := filepath.Join(dir, "photos", class, fmt.Sprint(i, ".pgm"))
			if err = os.MkdirAll(filepath.Dir(path), 0o755); err == nil {
				err = os.WriteFile(path, append([]byte("P5 28 28 255\n"), bytes.Repeat([]byte{grey + byte(i)}, 28*28)...), 0o644)
			}
		}
	}
	if err != nil {
		log.Fatal(err)
	}
	return dir
}
