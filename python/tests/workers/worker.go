// The Go worker of test_causes.py, which describes its arguments and signals.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	quorate "quorate.dev/go"
)

func main() {
	ending, name := os.Args[1], os.Args[2]
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	trigger := make(chan os.Signal, 1)
	signal.Notify(trigger, syscall.SIGUSR1)
	client, err := quorate.New(quorate.Config{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("started")

	log.Print(client.Lead(ctx, name, func(ctx context.Context) error {
		fmt.Println("leads")
		select {
		case <-trigger:
		case <-ctx.Done():
		}
		switch ending {
		case "error", "late-error":
			return errors.New("a bad row")
		case "panic":
			panic("a bad row")
		case "exit":
			// Like an operator, which never campaigns again.
			stop()
		}
		return ctx.Err()
	}))
}
