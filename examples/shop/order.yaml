saga: shop-order
steps:
  - id: reserve
    task: {queue: shop, payload: {order: "${input.order}"}}
    compensate:
      task: {queue: shop, payload: {order: "${input.order}"}}
  - id: pay
    task: {queue: shop, payload: {order: "${input.order}"}}
    pivot: true  # A paid order is never canceled; the later steps are retried instead.
  - id: receipt
    task: {queue: shop, payload: {order: "${input.order}"}}
