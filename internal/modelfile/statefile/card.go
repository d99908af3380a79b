package statefile

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"

	"convoy/internal/job/card"
)

// trainedCardKey is in the metadata of a checkpoint whose card was replaced after the training. For each key that
// has changed, it has the earlier value, or "" if there was none.
const trainedCardKey = "trained_card"

// CopyWithCard copies a checkpoint of size bytes, and gives the copy another card. The state and its digest stay as
// they are. With a nil card, the copy is the file that the training wrote, bit for bit.
func CopyWithCard(to io.Writer, f io.ReaderAt, size int64, c *card.Card) error {
	h, _, err := ReadMeta(f, size)
	if err == nil {
		err = restoreCard(h.Meta)
	}
	if err == nil && c != nil {
		err = replaceCard(h.Meta, c)
	}
	if err == nil {
		h.Meta[SealKey], err = Seal(h)
	}
	if err != nil {
		return err
	}
	head, err := h.Encode()
	if err != nil {
		return err
	}
	if _, err := to.Write(head); err != nil {
		return err
	}
	_, err = io.Copy(to, io.NewSectionReader(f, h.Start, size-h.Start))
	return err
}

func replaceCard(meta map[string]string, c *card.Card) error {
	replaced, earlier := map[string]string{}, map[string]string{}
	if err := writeCard(replaced, c); err != nil {
		return err
	}
	for key, value := range replaced {
		if meta[key] != value {
			earlier[key] = meta[key]
		}
	}
	if len(earlier) == 0 {
		return nil
	}
	text, err := json.Marshal(earlier)
	maps.Copy(meta, replaced)
	meta[trainedCardKey] = string(text)
	return err
}

func restoreCard(meta map[string]string) error {
	text, replaced := meta[trainedCardKey]
	if !replaced {
		return nil
	}
	delete(meta, trainedCardKey)
	if err := json.Unmarshal([]byte(text), &meta); err != nil {
		return Damaged(fmt.Errorf("%s: %w", trainedCardKey, err))
	}
	maps.DeleteFunc(meta, func(_, value string) bool { return value == "" })
	return nil
}

// writeCard adds a card to a checkpoint's metadata, without the names of the classes if those exceed MaxNames.
func writeCard(meta map[string]string, c *card.Card) error {
	if err := c.Write(meta); err != nil {
		return err
	}
	names, err := json.Marshal(meta[card.ClassesKey])
	if len(names) > MaxNames {
		delete(meta, card.ClassesKey)
	}
	return err
}
