package main

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/draw"
	"image/jpeg"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// writeCrops writes n random crops of the JPEG photos in SPLIT/CLASS/FILE into a folder for each class.
func writeCrops(dir, photos string, n int) error {
	files, err := filepath.Glob(filepath.Join(photos, "*", "*", "*"))
	if photos == "" || err != nil || len(files) == 0 {
		return errNoPhotos
	}
	random := rand.New(rand.NewPCG(1, 0))
	for i := range n {
		file := files[i%len(files)]
		cropped, err := crop(file, random)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		class := filepath.Join(dir, filepath.Base(filepath.Dir(file)))
		if err := errors.Join(os.MkdirAll(class, 0o755), os.WriteFile(filepath.Join(class, fmt.Sprint(i, ".jpg")), cropped, 0o644)); err != nil {
			return err
		}
	}
	return nil
}

// crop returns three quarters of a photo's width and height as a JPEG file.
func crop(path string, random *rand.Rand) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	photo, err := jpeg.Decode(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	size := photo.Bounds().Size()
	spare := size.Div(4)
	part := image.NewRGBA(image.Rectangle{Max: size.Sub(spare)})
	draw.Draw(part, part.Rect, photo, image.Pt(random.IntN(spare.X+1), random.IntN(spare.Y+1)), draw.Src)
	var file bytes.Buffer
	err = jpeg.Encode(&file, part, &jpeg.Options{Quality: 90})
	return file.Bytes(), err
}
