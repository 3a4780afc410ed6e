"""Everyday Django code on the tables of planner/shop.py. usage: django_queries.py HOST [server_side_binding]"""

import datetime
import sys

import django
from django.conf import settings
from django.core.paginator import Paginator
from django.db import models, transaction
from django.db.models import Count, Exists, F, Max, Min, OuterRef, Prefetch, Q, Subquery, Sum, Window
from django.db.models.functions import Lower, RowNumber, TruncDate

settings.configure(USE_TZ=True, TIME_ZONE="UTC", DATABASES={"default": {
    "ENGINE": "django.db.backends.postgresql", "HOST": sys.argv[1], "NAME": "postgres", "USER": "postgres",
    "OPTIONS": {"sslmode": "disable", "gssencmode": "disable", "server_side_binding": len(sys.argv) > 2}}})
django.setup()
MARCH, LATE = datetime.datetime(2024, 3, 1, tzinfo=datetime.UTC), datetime.datetime(2024, 7, 27, tzinfo=datetime.UTC)
EMAIL = "c5@example.com"


class Product(models.Model):
    title, category, price = models.TextField(), models.IntegerField(), models.DecimalField(max_digits=8, decimal_places=2)

    class Meta:
        app_label, db_table = "shop", "product"


class Customer(models.Model):
    email, name, country = models.TextField(unique=True), models.TextField(), models.TextField()
    favorites = models.ManyToManyField(Product, db_table="favorite", related_name="fans")

    class Meta:
        app_label, db_table = "shop", "customer"


class Order(models.Model):
    customer = models.ForeignKey(Customer, models.PROTECT, related_name="orders")
    status, reference, total = models.TextField(), models.TextField(), models.IntegerField()
    created, shipped = models.DateTimeField(), models.DateField(null=True)

    class Meta:
        app_label, db_table = "shop", "orders"


class Item(models.Model):
    order = models.ForeignKey(Order, models.CASCADE, related_name="items")
    product = models.ForeignKey(Product, models.PROTECT, related_name="items")
    quantity = models.IntegerField()

    class Meta:
        app_label, db_table = "shop", "item"


# Django finds reverse relations only among the models of installed applications.
django.apps.apps.get_models = lambda **_: [Product, Customer, Order, Item, Customer.favorites.through]
django.apps.apps.get_models.cache_clear = lambda: None
for model in (Product, Customer, Order, Item):
    model._meta._expire_cache()

orders, customers = Order.objects, Customer.objects
own = orders.filter(customer=OuterRef("pk"))
customer = customers.get(email=EMAIL)
for queryset in [
    Paginator(orders.select_related("customer").order_by("-id"), 20).page(3),
    Paginator(orders.filter(status="open").order_by("-created", "-id"), 10).page(2),
    orders.filter(Q(created__gt=MARCH) | Q(created=MARCH, id__gt=2880), created__gte=MARCH).order_by("created", "id")[:20],
    orders.filter(Q(created__gt=MARCH) | Q(created=MARCH, id__gt=2880)).order_by("created", "id")[:20],
    orders.filter(id__lt=5000).order_by("-id")[:20],
    customers.filter(id__range=(10, 20)).prefetch_related("orders__items__product", "favorites"),
    customers.order_by("id")[:10].prefetch_related(Prefetch("orders", orders.order_by("-created", "-id")[:2], to_attr="newest")),
    Item.objects.select_related("order__customer", "product").order_by("-id")[:25],
    Item.objects.filter(order__customer__email=EMAIL).select_related("product"),
    customer.orders.all(),
    customer.favorites.all(),
    customers.filter(favorites__id=8),
    customers.filter(orders__status="open").distinct(),
    customers.filter(Exists(own.filter(status="open"))),
    customers.filter(~Exists(own)),
    customers.filter(orders__isnull=True),
    customers.exclude(orders__status="done").filter(country="IS"),
    customers.annotate(has_open=Exists(own.filter(status="open"))).order_by("id")[:20],
    customers.annotate(last=Subquery(own.order_by("-created", "-id").values("total")[:1])).order_by("id")[:20],
    customers.annotate(count=Count("orders")).order_by("id")[:20],
    customers.annotate(spent=Sum("orders__total")).filter(spent__gt=1500).order_by("-spent", "id")[:10],
    customers.filter(email=EMAIL).annotate(open=Count("orders", filter=Q(orders__status="open"))),
    customers.annotate(lowered=Lower("name")).filter(lowered="name 77"),
    orders.filter(customer__in=customers.filter(email=EMAIL)),
    orders.filter(Q(id=5) | Q(reference="r77")),
    orders.filter(reference__startswith="r299"),
    orders.filter(shipped__isnull=True),
    orders.filter(created__gte=LATE).annotate(day=TruncDate("created")).values("day").annotate(Sum("total")),
    orders.values("status").annotate(Count("id")),
    orders.filter(customer__id__lt=5).order_by("customer_id", "-id").distinct("customer_id"),
    orders.filter(customer_id__in=[1, 2, 3]).annotate(place=Window(RowNumber(), partition_by="customer", order_by="id")).filter(place=1),
    orders.filter(id=5).union(orders.filter(status="open")),
    Product.objects.filter(category=7).order_by("-price", "id")[:5],
    Product.objects.in_bulk([3, 5, 8]),
]:
    assert list(queryset), queryset.query
assert orders.filter(status="done").exists() and customer.orders.exists() and orders.filter(customer__email=EMAIL).count()
assert orders.first() and orders.last() and orders.latest("created", "id") and orders.aggregate(Min("created"), Max("id"))
assert customers.annotate(count=Count("orders")).filter(count__gt=5).count()
with transaction.atomic():
    assert orders.select_for_update(skip_locked=True).filter(status="open").order_by("id").first()
    assert orders.filter(customer__email=EMAIL).update(total=F("total") + 1)
    assert Item.objects.filter(order__customer=customer).delete()[0]
    transaction.set_rollback(True)
