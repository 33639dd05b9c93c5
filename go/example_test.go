//go:build linux

package quorate_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	quorate "quorate.dev/go"
)

func ExampleClient_Lock() {
	client, err := quorate.New(quorate.Config{}) // the agent at $QUORATE_SOCKET
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	lease, err := client.Lock(ctx, "invoice-42")
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release()

	// The work takes lease.Context(), and sends lease.Term() with each write.
	fmt.Println("paying", lease.Name())

	_, err = client.TryLock(ctx, "invoice-42")
	fmt.Println("locked:", errors.Is(err, quorate.ErrLocked))
	// Output:
	// paying invoice-42
	// locked: true
}

func ExampleFakeLease() {
	lease := quorate.FakeLease(context.Background(), "ledger", 7)
	fmt.Println(quorate.Term(lease.Context()))
	lease.Release()
	fmt.Println(quorate.Term(lease.Context()))
	// Output:
	// 7 <nil>
	// 0 quorate: the lease has been released
}

func ExampleClient_Lead() {
	client, err := quorate.New(quorate.Config{})
	if err != nil {
		log.Fatal(err)
	}
	err = client.Lead(context.Background(), "reports", func(ctx context.Context) error {
		term, err := quorate.Term(ctx)
		if err != nil {
			return err
		}
		// A service would work until ctx ends.
		fmt.Println("leading, with a term:", term > 0)
		return nil
	}, quorate.ExitAtEnd())
	if err != nil {
		log.Fatal(err)
	}
	// Output: leading, with a term: true
}
