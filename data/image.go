package data

import (
	"bytes"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
)

// DecodeImage reads an image file in any format that imagefile knows. pixels
// has channels × height × width bytes, channel by channel, upright. A grey
// image has one channel. DecodeImage rejects images that would lose
// information: those with more than 8 bits a channel or with transparency.
func DecodeImage(file []byte) (pixels []byte, channels, height, width int, err error) {
	pixels, s, err := decode.Image(dataset.Form{}, bytes.NewReader(file), int64(len(file)))
	return pixels, s.Channels, s.Height, s.Width, err
}
