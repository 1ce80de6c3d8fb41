// Enforces NetworkPolicies on one node with kube-network-policies, the library inside kind's own network.
// The library's own program runs only in a pod; this one is a service of the node, with the kubelet's account.
package main

import (
	"context"
	"log"
	"os"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/kube-network-policies/pkg/networkpolicy"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	access := must(clientcmd.BuildConfigFromFlags("", "/etc/kubernetes/kubelet.conf"))
	client := must(kubernetes.NewForConfig(access))
	watched := informers.NewSharedInformerFactory(client, 0)
	core := watched.Core().V1()
	controller := must(networkpolicy.NewController(
		client, watched.Networking().V1().NetworkPolicies(), core.Namespaces(), core.Pods(), nil, nil, nil, nil,
		networkpolicy.Config{
			NodeName:            must(os.Hostname()),
			QueueID:             100,  // also in node/policy-queue
			FailOpen:            true, // as in kind's own network
			NetfilterBug1766Fix: true,
		}))
	watched.Start(nil)
	log.Fatal(controller.Run(context.Background()))
}
