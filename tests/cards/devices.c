// SPDX-License-Identifier: Apache-2.0
#include "tests/cards/devices.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/cards/queues.h"

enum { GIDS_MAX = 8, CACHE_LINE = 64 };

static struct ibv_device cards[CARDS_MAX];
static uint32_t card_count;

void *allocate(size_t size_bytes)
{
	void *memory = aligned_alloc(CACHE_LINE, (size_bytes / CACHE_LINE + 1) * CACHE_LINE);

	if (!memory)
		give_up("out of memory");
	return memset(memory, 0, size_bytes);
}

int check_owner(struct ibv_context *context)
{
	if (device_of(context)->owner != own_process())
		return misuse(EACCES, "a forked child uses a device of its parent");
	return 0;
}

int check_usable(struct ibv_context *context)
{
	const struct device *device = device_of(context);

	if (device->removals != network()->removals[device->card])
		return errno = EIO;
	return check_owner(context);
}

static void find_cards(void)
{
	const char *folder = network_folder();

	for (; card_count < (folder ? CARDS_MAX : 1); card_count++) {
		struct ibv_device *card = &cards[card_count];

		card->node_type = IBV_NODE_CA;
		card->transport_type = IBV_TRANSPORT_IB;
		snprintf(card->name, sizeof(card->name), "mock%u", card_count);
		snprintf(card->dev_path, IBV_SYSFS_PATH_MAX, "/"); /* objd tests that it exists */
		if (!folder)
			continue;
		snprintf(card->ibdev_path, IBV_SYSFS_PATH_MAX, "%s/mock%u", folder, card_count);
		snprintf(card->dev_path, IBV_SYSFS_PATH_MAX, "%s/mock%u/present", folder, card_count);
		if (access(card->ibdev_path, F_OK))
			break;
	}
}

/* These libraries would go on to calls that the cards lack, so they see no card. */
static bool is_other_library(const void *caller)
{
	static const char *const names[] = { "/libuct", "/librdmacm", "/libfabric", "/libmpi",
					     "/mca_", "/libtorch", "/libgloo" };
	Dl_info info;

	if (!dladdr(caller, &info))
		return false;
	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		if (strstr(info.dli_fname, names[i]))
			return true;
	return false;
}

struct ibv_device **ibv_get_device_list(int *num_devices)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct ibv_device **list = allocate(sizeof(struct ibv_device *[CARDS_MAX + 1]));
	int found = 0;

	if (!is_other_library(__builtin_return_address(0))) {
		pthread_once(&once, find_cards);
		for (uint32_t i = 0; i < card_count; i++)
			if (!card_is(own_process(), i, REMOVED))
				list[found++] = &cards[i];
	}
	if (num_devices)
		*num_devices = found;
	return list;
}

void ibv_free_device_list(struct ibv_device **list)
{
	free(list);
}

const char *ibv_get_device_name(struct ibv_device *device)
{
	return device->name;
}

static int open_events(struct device *device)
{
	if (!network_folder())
		return eventfd(0, EFD_CLOEXEC);
	snprintf(device->events_path, PATH_MAX, "%s/events.%u.%d", cards[device->card].ibdev_path,
		 new_number(), getpid());
	return mkfifo(device->events_path, 0600) ? -1 : open(device->events_path, O_RDWR | O_CLOEXEC);
}

struct ibv_context *ibv_open_device(struct ibv_device *card)
{
	struct device *device = allocate(sizeof(*device));

	device->owner = own_process();
	device->card = card - cards;
	device->removals = network()->removals[device->card];
	errno = ENODEV;
	device->context = (struct ibv_context){
		.device = card,
		.ops = queue_operations,
		.cmd_fd = -1,
		.async_fd = card_is(device->owner, device->card, REMOVED) ? -1 : open_events(device),
		.num_comp_vectors = 1,
	};
	if (device->context.async_fd < 0) {
		free(device);
		return NULL;
	}
	count(DEVICES, 1);
	return &device->context;
}

int ibv_close_device(struct ibv_context *context)
{
	if (device_of(context)->owner == own_process()) {
		unlink(device_of(context)->events_path);
		count(DEVICES, -1);
	}
	close(context->async_fd);
	free(context);
	return 0;
}

int ibv_get_async_event(struct ibv_context *context, struct ibv_async_event *event)
{
	unsigned char type;

	if (read(context->async_fd, &type, 1) != 1)
		return -1;
	*event = (struct ibv_async_event){ .element.port_num = 1, .event_type = type };
	return 0;
}

void ibv_ack_async_event(struct ibv_async_event *event)
{
	(void)event;
}

int ibv_query_device(struct ibv_context *context, struct ibv_device_attr *attributes)
{
	*attributes = (struct ibv_device_attr){
		.vendor_id = 0x02c9, /* NVIDIA's, whose cards honour fences */
		.phys_port_cnt = 1,
		.max_mr = ENTRIES_MAX,
		.max_mr_size = UINT64_MAX,
		.max_qp = ENTRIES_MAX,
		.max_qp_wr = WORKS_MAX,
		.max_sge = 1,
		.max_sge_rd = 1,
		.max_cqe = COMPLETIONS_MAX,
		.max_qp_rd_atom = READS_MAX,
		.max_qp_init_rd_atom = READS_MAX,
	};
	return check_usable(context);
}

/* The speed is in the card's folder, as in sysfs. The caller has zeroed the attributes. */
int(ibv_query_port)(struct ibv_context *context, uint8_t port, struct _compat_ibv_port_attr *out)
{
	struct ibv_port_attr *attributes = (struct ibv_port_attr *)out;
	bool is_down = card_is(own_process(), device_of(context)->card, DOWN);

	attributes->state = is_down ? IBV_PORT_DOWN : IBV_PORT_ACTIVE;
	attributes->link_layer = IBV_LINK_LAYER_ETHERNET;
	attributes->max_mtu = attributes->active_mtu = IBV_MTU_4096;
	attributes->active_width = attributes->active_speed = 1;
	attributes->max_msg_sz = READ_BYTES_MAX;
	attributes->gid_tbl_len = GIDS_MAX;
	return port == 1 ? check_usable(context) : EINVAL;
}

static union ibv_gid gid_of_ipv4(in_addr_t address)
{
	union ibv_gid gid = { .raw = { [10] = 0xff, [11] = 0xff } };

	memcpy(&gid.raw[12], &address, sizeof(address));
	return gid;
}

static int find_host_address(struct ibv_gid_entry *entry)
{
	struct ifaddrs *all;
	uint32_t seen = 0;

	if (getifaddrs(&all))
		return errno;
	for (struct ifaddrs *each = all; each && seen <= entry->gid_index; each = each->ifa_next) {
		const struct sockaddr_in *address = (struct sockaddr_in *)each->ifa_addr;
		uint32_t number;

		if (!address || address->sin_family != AF_INET)
			continue;
		number = ntohl(address->sin_addr.s_addr);
		if (number >> 24 == IN_LOOPBACKNET && number != INADDR_LOOPBACK)
			continue;
		entry->gid = gid_of_ipv4(address->sin_addr.s_addr);
		entry->ndev_ifindex = if_nametoindex(each->ifa_name);
		seen++;
	}
	freeifaddrs(all);
	return seen > entry->gid_index ? 0 : ENODATA;
}

/* The last card has the IPv4 addresses of the host. Card N before it has 127.N+1.0.1. */
int _ibv_query_gid_ex(struct ibv_context *context, uint32_t port, uint32_t index,
		      struct ibv_gid_entry *entry, uint32_t flags, size_t entry_size)
{
	uint32_t card = device_of(context)->card;

	if (port != 1 || index >= GIDS_MAX || flags || entry_size != sizeof(*entry))
		return EINVAL;
	*entry = (struct ibv_gid_entry){
		.gid = gid_of_ipv4(htonl(INADDR_LOOPBACK + ((card + 1) << 16))),
		.gid_index = index,
		.port_num = port,
		.gid_type = IBV_GID_TYPE_ROCE_V2,
		.ndev_ifindex = 1,
	};
	if (card + 1 == card_count)
		return find_host_address(entry);
	return index ? ENODATA : 0;
}
