"""A Wagtail site with its database search backend. Usage: search_site.py URL...   It moves to the next URL for each step."""

import itertools
import sys
from urllib.parse import urlparse

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection

URLS = itertools.cycle(sys.argv[1:])
ARTICLES = {
    "Night trains of Europe": "Sleeper trains cross the Alps while their passengers are sleeping.",
    "Ferries to the islands": "The morning ferry meets the train from the capital.",
    "Harbour walks": "Walking along the old harbour at night, past the fishing boats.",
    "Crème brûlée": "A dessert of cream under burnt sugar.",
}
urlpatterns = []


def next_node():
    url = urlparse(next(URLS))
    return {"ENGINE": "django.db.backends.postgresql", "HOST": url.hostname, "PORT": url.port, "USER": url.username, "NAME": url.path[1:]}


def move_on():
    connection.close()
    connection.settings_dict.update(next_node())


def expect(pages, *titles):
    found = [page.title for page in pages]
    assert found == list(titles), (found, titles)


def search():
    from site_pages.models import Article
    from wagtail.models import Page
    from wagtail.search.query import Fuzzy, Phrase, PlainText

    trains, ferries, harbour, dessert = ARTICLES
    live = Article.objects.live()
    expect(live.search("train"), trains, ferries)  # a title ranks above a body
    scores = [page.score for page in live.search("train").annotate_score("score")]
    assert scores[0] > scores[1] > 0, scores
    expect(Page.objects.search("walked boat"), harbour)
    expect(live.search("sugar alps", operator="or", order_by_relevance=False), trains, dessert)
    expect(live.search(Phrase("cross the Alps")), trains)
    expect(live.search(Phrase("Alps cross")))
    expect(live.search(PlainText("night") & ~PlainText("train")), harbour)
    expect(live.search("night", fields=["title"]), trains)
    expect(live.autocomplete("ferr"), ferries)
    expect(live.autocomplete("night tr"), trains)
    expect(live.search(Fuzzy("harbor")), harbour)
    assert live.search("the").count() == 0


def edit():
    from site_pages.models import Article

    page = Article.objects.get(title="Harbour walks")
    page.body = "<p>Lighthouses along the coast.</p>"
    page.save_revision().publish()
    move_on()
    expect(Article.objects.search("lighthouse"), page.title)
    expect(Article.objects.search("boats"))
    page.delete()
    move_on()
    expect(Article.objects.search("lighthouse"))


def use_admin():
    from django.contrib.auth.models import User
    from django.test import Client
    from django.urls import include, path

    urlpatterns.extend([path("admin/", include("wagtail.admin.urls")), path("", include("wagtail.urls"))])
    client = Client()
    client.force_login(User.objects.create_superuser("editor"))
    assert client.get("/admin/").status_code == 200
    found = client.get("/admin/pages/search/", {"q": "isla"}).content.decode()
    assert "Ferries to the islands" in found and "Night trains" not in found, found


def main():
    settings.configure(
        SECRET_KEY="test", ALLOWED_HOSTS=["testserver"], ROOT_URLCONF=__name__, STATIC_URL="/static/", DATABASES={"default": next_node()},
        WAGTAIL_SITE_NAME="Travel", WAGTAILADMIN_BASE_URL="http://testserver", WAGTAIL_ENABLE_UPDATE_CHECK=False,
        DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
        WAGTAILSEARCH_BACKENDS={"default": {"BACKEND": "wagtail.search.backends.database", "SEARCH_CONFIG": "english"}},
        INSTALLED_APPS=[
            "site_pages", "taggit", "wagtail", *(f"wagtail.{name}" for name in ("admin", "documents", "images", "search", "users")),
            *(f"django.contrib.{name}" for name in ("auth", "contenttypes", "messages", "postgres", "sessions", "staticfiles"))],
        MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware", "django.contrib.auth.middleware.AuthenticationMiddleware",
                    "django.contrib.messages.middleware.MessageMiddleware"],
        TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True,
                    "OPTIONS": {"context_processors": ["django.template.context_processors.request"]}}])
    django.setup()
    from site_pages.models import Article
    from wagtail.models import Site

    for command in ("migrate", "enable_unaccent", "enable_trigram"):
        call_command(command, verbosity=0)
    move_on()
    home = Site.objects.get().root_page
    for title, body in ARTICLES.items():
        home.add_child(instance=Article(title=title, body=f"<p>{body}</p>"))
    use_admin()
    move_on()
    search()
    call_command("update_index", verbosity=0)
    move_on()
    search()
    edit()
    print("ok")


main()
