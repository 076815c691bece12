// Reads a whole log from a web server with torchwood's client, which verifies every entry against the checkpoint.
// Prints `accepted N entries` and exits with 0, or `refused: REASON` and exits with 1. Misuse exits with 2.
//
//	torchwood URL LOG_VKEY
package main

import (
	"context"
	"fmt"
	"os"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/note"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: torchwood URL LOG_VKEY")
		os.Exit(2)
	}
	count, err := readAll(context.Background(), os.Args[1], os.Args[2])
	if err != nil {
		fmt.Println("refused:", err)
		os.Exit(1)
	}
	fmt.Println("accepted", count, "entries")
}

func readAll(ctx context.Context, url, vkey string) (int64, error) {
	fetcher, err := torchwood.NewTileFetcher(url)
	if err != nil {
		return 0, err
	}
	checkpoint, err := readCheckpoint(ctx, fetcher, vkey)
	if err != nil {
		return 0, err
	}
	client, err := torchwood.NewClient(fetcher)
	if err != nil {
		return 0, err
	}
	var count int64
	// The client stops before a partial bundle, and reads it when it is asked again.
	for count < checkpoint.N && client.Err() == nil {
		for range client.Entries(ctx, checkpoint.Tree, count) {
			count++
		}
	}
	return count, client.Err()
}

func readCheckpoint(ctx context.Context, fetcher *torchwood.TileFetcher, vkey string) (torchwood.Checkpoint, error) {
	verifier, err := note.NewVerifier(vkey)
	if err != nil {
		return torchwood.Checkpoint{}, err
	}
	signed, err := fetcher.ReadEndpoint(ctx, "checkpoint")
	if err != nil {
		return torchwood.Checkpoint{}, err
	}
	opened, err := note.Open(signed, note.VerifierList(verifier))
	if err != nil {
		return torchwood.Checkpoint{}, err
	}
	return torchwood.ParseCheckpoint(opened.Text)
}
